// A signed-in user and the connection that the views share. It reconnects, but never repeats a command.

import { fromText, preview } from "./bytes.js";
import { Connection } from "./connection.js";
import { ReplyError } from "./resp.js";
/** @import { Command } from "./resp.js" */

/** @typedef {{ user: string, password: string } | null} Credentials Null if the server asks for none. */

const CHECK_MS = 1000;
const STALLED_MS = 5000;
const DEAD_MS = 30_000;
const ASK_TIMEOUT_MS = 10_000;

/** @param {unknown} error */
export const needsSignIn = (error) => error instanceof ReplyError && ["NOAUTH", "WRONGPASS"].includes(error.code);

/** @param {Credentials} credentials @param {string} name shown by CLIENT LIST @param {number} database */
async function connect(credentials, name, database) {
  const connection = await Connection.open();
  try {
    const auth = credentials ? ["AUTH", fromText(credentials.user), fromText(credentials.password)] : [];
    const greeting = await connection.call("HELLO", 3, ...auth, "SETNAME", name);
    // A replica would redirect every read. A user who may not send READONLY still gets the other views.
    if (greeting instanceof Map && greeting.get("mode") === "cluster") await connection.pipeline([["READONLY"]]);
    if (database !== 0) await connection.call("SELECT", database);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  }
}

/** Dispatches "state" when `state` or `problem` changes, "reconnected", and "deleted" after a deletion by pattern. */
export class Session extends EventTarget {
  #credentials;
  #connection;
  #selection = Promise.resolve();
  #mayAsk = true;
  /** @type {"connected" | "stalled" | "disconnected" | "ended"} */
  state = "connected";
  problem = "";
  database = 0;
  user;

  /** @param {Credentials} credentials */
  static async start(credentials) {
    const session = new Session(credentials, await connect(credentials, "console", 0));
    await session.#prepare();
    session.#supervise();
    return session;
  }

  /** @param {Credentials} credentials @param {Connection} connection */
  constructor(credentials, connection) {
    super();
    this.#credentials = credentials;
    this.#connection = connection;
    this.user = credentials?.user ?? "";
  }

  /** @param {Command} command */
  call(...command) {
    return this.#connection.call(...command);
  }

  /** @param {Command[]} commands */
  pipeline(commands) {
    return this.#connection.pipeline(commands);
  }

  /** Opens a further connection as the same user. @param {string} name */
  connect(name, database = this.database) {
    return connect(this.#credentials, name, database);
  }

  /**
   * Asks over HTTP, as the same user, for what no command tells. Resolves to null without an answer.
   * @param {string} path below /console/ @param {Record<string, string>} headers
   */
  async ask(path, headers = {}) {
    if (!this.#mayAsk) return null;
    const encode = (/** @type {string} */ text) => btoa(fromText(text));
    const signedIn = this.#credentials && {
      "Console-Authorization": `${encode(this.#credentials.user)} ${encode(this.#credentials.password)}`,
    };
    try {
      const options = { headers: { ...headers, ...signedIn }, signal: AbortSignal.timeout(ASK_TIMEOUT_MS) };
      const response = await fetch(new URL(`../${path}`, import.meta.url), options);
      // Each refusal enters ACL LOG, so it is not repeated.
      if (response.status === 403) this.#mayAsk = false;
      const text = await response.text();
      return response.ok ? text : null;
    } catch {
      return null;
    }
  }

  /** Waits for an earlier selection, because `database` is out of date until that ends. @param {number} database */
  select(database) {
    const selection = this.#selection.then(async () => {
      if (database !== this.database) await this.call("SELECT", database);
      this.database = database;
    });
    this.#selection = selection.catch(() => {});
    return selection;
  }

  end(problem = "") {
    this.#connection.close();
    this.#enter("ended", problem);
  }

  async #prepare() {
    this.#connection.onLost = (error) => this.#enter("disconnected", error.message);
    // Browsing should not save a key from eviction. The user may lack either command.
    const [, user] = await this.pipeline([["CLIENT", "NO-TOUCH", "ON"], ...(this.user ? [] : [["ACL", "WHOAMI"]])]);
    if (typeof user === "string") this.user = preview(user).text;
  }

  async #supervise() {
    while (this.state !== "ended") {
      const silence = this.#connection.silenceMs;
      if (this.state === "disconnected") await this.#reconnect();
      else if (silence > DEAD_MS) this.#connection.abort();
      else this.#enter(silence > STALLED_MS ? "stalled" : "connected");
      await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
    }
    this.#connection.close();
  }

  async #reconnect() {
    try {
      this.#connection = await this.connect("console");
      await this.#prepare();
      this.#enter("connected");
      this.dispatchEvent(new Event("reconnected"));
    } catch (error) {
      const { message } = /** @type {Error} */ (error);
      if (needsSignIn(error) || /^NOPERM|DB index/.test(message)) this.end("Your access has changed. Sign in again.");
      else this.#enter("disconnected", message);
    }
  }

  /** @param {Session["state"]} state */
  #enter(state, problem = "") {
    if (this.state === "ended" || (state === this.state && problem === this.problem)) return;
    this.state = state;
    this.problem = problem;
    this.dispatchEvent(new Event("state"));
  }
}
