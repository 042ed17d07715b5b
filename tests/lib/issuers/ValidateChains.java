// Copyright: keyops.lifecycle contributors
// SPDX-License-Identifier: GPL-3.0-or-later

import java.io.FileInputStream;
import java.io.InputStream;
import java.security.cert.CertPath;
import java.security.cert.CertPathValidator;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.CollectionCertStoreParameters;
import java.security.cert.PKIXParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Prints one line for each chain: VALID, or why it is rejected. Arguments: ROOTS CRLS CHAIN..., all PEM files. */
public class ValidateChains {
    public static void main(String[] arguments) throws Exception {
        PKIXParameters parameters = new PKIXParameters(readRoots(arguments[0]));
        parameters.addCertStore(readCrls(arguments[1]));
        for (String chain : List.of(arguments).subList(2, arguments.length)) {
            System.out.println(validate(chain, parameters));
        }
    }

    private static String validate(String chain, PKIXParameters parameters) throws Exception {
        CertPath path = CertificateFactory.getInstance("X.509").generateCertPath(readCertificates(chain));
        try {
            CertPathValidator.getInstance("PKIX").validate(path, parameters);
            return "VALID";
        } catch (CertPathValidatorException error) {
            return error.getReason().toString();
        }
    }

    private static Set<TrustAnchor> readRoots(String file) throws Exception {
        Set<TrustAnchor> anchors = new HashSet<>();
        for (Certificate root : readCertificates(file)) {
            anchors.add(new TrustAnchor((X509Certificate) root, null));
        }
        return anchors;
    }

    private static List<Certificate> readCertificates(String file) throws Exception {
        try (InputStream input = new FileInputStream(file)) {
            return List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(input));
        }
    }

    private static CertStore readCrls(String file) throws Exception {
        try (InputStream input = new FileInputStream(file)) {
            var crls = CertificateFactory.getInstance("X.509").generateCRLs(input);
            return CertStore.getInstance("Collection", new CollectionCertStoreParameters(crls));
        }
    }
}
