// One client connection to the server, carried by a WebSocket.

import { fromArray } from "./bytes.js";
import { ReplyError, ReplyParser, encode, toValue } from "./resp.js";
/** @import { Command, Frame } from "./resp.js" */

const CONNECT_TIMEOUT_MS = 10_000;

export class ConnectionLost extends Error {}

export class Connection {
  #socket;
  #parser = new ReplyParser();
  /** @type {{ resolve(value: any): void, reject(error: Error): void }[]} */
  #waiting = [];
  #heardAt = 0;
  /** @type {Error | null} */
  #failure = null;
  /** Receives the frames that no call waits for. @type {(frame: Frame) => void} */
  onFrame = () => {};
  /** @type {(error: Error) => void} */
  onLost = () => {};

  /** @returns {Promise<Connection>} */
  static open() {
    const socket = new WebSocket(new URL("../socket", import.meta.url).href.replace(/^http/, "ws"));
    setTimeout(() => socket.readyState === WebSocket.CONNECTING && socket.close(), CONNECT_TIMEOUT_MS);
    return new Promise((resolve, reject) => {
      socket.onopen = () => resolve(new Connection(socket));
      socket.onclose = () => reject(new ConnectionLost("The server cannot be reached."));
    });
  }

  /** @param {WebSocket} socket */
  constructor(socket) {
    this.#socket = socket;
    socket.binaryType = "arraybuffer";
    socket.onmessage = (event) => this.#receive(event.data);
    socket.onclose = () => this.abort();
  }

  /** For how long a reply has been awaited without any data arriving. */
  get silenceMs() {
    return this.#waiting.length > 0 ? performance.now() - this.#heardAt : 0;
  }

  /** Sends commands whose replies go to `onFrame`. @param {Command[]} commands */
  send(commands) {
    if (this.#failure) throw this.#failure;
    this.#socket.send(encode(commands));
  }

  /** Error replies are returned in place. @param {Command[]} commands @returns {Promise<any[]>} */
  async pipeline(commands) {
    this.send(commands);
    if (this.#waiting.length === 0) this.#heardAt = performance.now();
    return Promise.all(commands.map(() => new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))));
  }

  /** An error reply is thrown. @param {Command} command */
  async call(...command) {
    return succeeded(await this.pipeline([command]))[0];
  }

  close() {
    this.onLost = () => {};
    this.abort();
  }

  /** Closes the connection and reports it as lost. @param {Error} error */
  abort(error = new ConnectionLost("The connection was lost.")) {
    if (this.#failure) return;
    this.#failure = error;
    this.#socket.close();
    for (const call of this.#waiting.splice(0)) call.reject(error);
    this.onLost(error);
  }

  /** @param {ArrayBuffer} data */
  #receive(data) {
    this.#heardAt = performance.now();
    try {
      for (const frame of this.#parser.feed(fromArray(new Uint8Array(data)))) {
        const call = this.#waiting.shift();
        if (call) call.resolve(toValue(frame));
        else this.onFrame(frame);
      }
    } catch (error) {
      this.abort(/** @type {Error} */ (error));
    }
  }
}

/** Throws the first error among the replies. @param {any[]} replies */
export function succeeded(replies) {
  const error = replies.find((reply) => reply instanceof ReplyError);
  if (error) throw error;
  return replies;
}
