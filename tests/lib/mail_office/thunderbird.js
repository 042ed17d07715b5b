// SPDX-License-Identifier: GPL-3.0-or-later
// What a person does in Thunderbird. thunderbird.py runs this file as a function, with system privileges.
// A dialog that the action does not expect is an error.

const [actionName, actionArguments, signalPath, answerPath] = arguments;
const { MailServices } = ChromeUtils.importESModule("resource:///modules/MailServices.sys.mjs");
// A window's own timers stop while it shows a dialog.
const timers = ChromeUtils.importESModule("resource://gre/modules/Timer.sys.mjs");
const main = Services.wm.getMostRecentWindow("mail:3pane");
const tabs = main.document.getElementById("tabmail");
const account = MailServices.accounts.defaultAccount;
const certificates = Cc["@mozilla.org/security/x509certdb;1"].getService(Ci.nsIX509CertDB);
const expectedDialogs = [];

async function until(find) {
  for (;;) {
    const found = await find();
    if (found) return found;
    await new Promise(resolve => timers.setTimeout(resolve, 200));
  }
}

function check(condition, message) {
  if (!condition) throw new Error(message);
}

// Fill in and accept the next dialog. Its address or text must match the pattern.
function expectDialog(pattern, fill = () => {}) {
  expectedDialogs.push({ pattern, fill });
}

function answerDialogs(answered) {
  for (const { document, location } of Services.wm.getEnumerator(null)) {
    const isQuestion = /commonDialog|certpicker|pippki/.test(location.href);
    if (!isQuestion || document.readyState != "complete" || answered.has(document)) continue;
    answered.add(document);
    const description = `${location.href} ${document.getElementById("infoBody")?.textContent}`;
    const expected = expectedDialogs.shift();
    check(expected?.pattern.test(description), `unexpected dialog: ${description}`);
    expected.fill(document);
    document.querySelector("dialog").acceptDialog();
  }
}

function expectPicker(serial) {
  expectDialog(/certpicker/, document => {
    const list = document.getElementById("nicknames");
    const items = [...list.menupopup.children];
    const labels = items.map(item => item.getAttribute("label"));
    const matches = labels.filter(label => label.includes(`[${serial}]`));
    check(matches.length == 1, `${serial} does not identify one of: ${labels}`);
    list.selectedItem = items[labels.indexOf(matches[0])];
  });
}

function nameStatus(status) {
  return Object.keys(Ci.nsICMSMessageErrors).find(name => Ci.nsICMSMessageErrors[name] === status) ?? "NONE";
}

const actions = {
  useDirectory(url) {
    const name = MailServices.ab.newAddressBook("Staff", url, Ci.nsIAbManager.LDAP_DIRECTORY_TYPE);
    Services.prefs.setBoolPref("ldap_2.autoComplete.useDirectory", true);
    Services.prefs.setStringPref("ldap_2.autoComplete.directoryServer", name);
  },

  // The button Import makes this call after the system's file chooser.
  async importFile(path, password) {
    const status = certificates.importPKCS12File(await main.IOUtils.getFile(path), password);
    check(status == Ci.nsIX509CertDB.Success, `the import failed with status ${status}`);
  },

  async trustRoot(name, fingerprint, label) {
    const known = await certificates.getCerts();
    const root = known.find(item => item.certType == Ci.nsIX509Cert.CA_CERT && item.commonName == name);
    check(root, `${name} is not among the authorities`);
    check(root.sha256Fingerprint == fingerprint, `the fingerprint is ${root.sha256Fingerprint}`);
    expectDialog(/editcacert/, document => {
      const box = [...document.querySelectorAll("checkbox")].find(item => item.label.startsWith(label));
      check(box, `no box has the label: ${label}`);
      box.checked = true;
    });
    main.openDialog("chrome://pippki/content/editcacert.xhtml", "", "chrome,modal", root);
  },

  async selectCertificates(serials) {
    await main.MsgAccountManager("am-e2e.xhtml", account.incomingServer);
    const settings = await until(() => {
      const frame = tabs.currentTabInfo.browser?.contentDocument?.getElementById("contentFrame")?.contentWindow;
      return frame?.smimeSelectCert && frame.gIdentity && frame;
    });
    const field = use => settings.document.getElementById(`identity_${use}_cert_name`);
    const uses = Object.keys(serials);
    while (uses.length) {
      const use = uses.shift();
      expectPicker(serials[use]);
      if (uses.length && !field(uses[0]).value) {
        expectDialog(/Do you want to configure .* now/);
        expectPicker(serials[uses.shift()]);
      }
      await settings.smimeSelectCert(field(use).id); // the button Select
    }
    await until(() => Object.entries(serials).every(([use, serial]) => field(use).value.includes(serial)));
    tabs.closeOtherTabs(0);
  },

  async send(recipient, text) {
    const fields = Cc["@mozilla.org/messengercompose/composefields;1"].createInstance(Ci.nsIMsgCompFields);
    Object.assign(fields, { to: recipient, subject: "Test", body: text });
    const draft = Cc["@mozilla.org/messengercompose/composeparams;1"].createInstance(Ci.nsIMsgComposeParams);
    Object.assign(draft, { composeFields: fields, identity: account.defaultIdentity });
    MailServices.compose.OpenComposeWindowWithParams(null, draft);
    const composer = await until(() => Services.wm.getMostRecentWindow("msgcompose"));
    await until(() => composer.composeEditorReady);
    composer.document.getElementById("button-encryption").click(); // this also turns signing on
    await until(() => composer.gSendEncrypted);
    // It looks for the certificate in the background, and asks OCSP and LDAP.
    await until(() => composer.gSMFields.haveValidCertForEmail(recipient));
    await until(() => !composer.gCheckEncryptionStateCompletionIsPending);
    await composer.SendMessage();
    await until(() => composer.closed);
  },

  async read(source) {
    const inbox = account.incomingServer.rootFolder.getFolderWithFlags(Ci.nsMsgFolderFlags.Inbox);
    const header = inbox.QueryInterface(Ci.nsIMsgLocalMailFolder).addMessage(source);
    tabs.openTab("mailMessageTab", { messageURI: inbox.getUriForMsg(header), background: false });
    const view = await until(() => tabs.currentAboutMessage?.gEncryptionStatus >= 0 && tabs.currentAboutMessage);
    let text = "";
    if (view.gEncryptionStatus == Ci.nsICMSMessageErrors.SUCCESS) {
      await until(() => view.msgLoaded && view.gSignatureStatus >= 0);
      text = await until(() => view.getMessagePaneBrowser().contentDocument?.querySelector("[class^=moz-text]")?.innerText.trim());
    }
    const result = { text, signature: nameStatus(view.gSignatureStatus), encryption: nameStatus(view.gEncryptionStatus) };
    tabs.closeOtherTabs(0);
    return result;
  },
};

async function perform() {
  await until(() => main.IOUtils.exists(signalPath));
  const { promise, resolve, reject } = Promise.withResolvers();
  const answered = new Set();
  const watcher = timers.setInterval(() => Promise.try(answerDialogs, answered).catch(reject), 200);
  timers.setTimeout(() => Promise.try(actions[actionName], ...actionArguments).then(resolve, reject));
  const outcome = await promise.then(result => ({ result }), error => ({ error: `${error}\n${error.stack}` }));
  timers.clearInterval(watcher);
  await main.IOUtils.writeJSON(answerPath, outcome, { tmpPath: `${answerPath}.new` });
}

perform();
