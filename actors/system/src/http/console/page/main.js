// The console's entry point: signs in, and shows the views until the session ends.

import { Session, needsSignIn } from "./client/session.js";
import { showShell } from "./shell.js";
import { signIn } from "./sign-in.js";
import { restoreTheme } from "./ui/theme.js";

restoreTheme();
let session = await Session.start(null).catch((error) => signIn(needsSignIn(error) ? "" : error.message));
for (;;) {
  await showShell(session);
  session = await signIn(session.problem);
}
