// A receiver of notifications on loopback.

import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import { PATIENCE_MS } from "./support.js";

/** @typedef {{ id: string, headers: Record<string, string>, body: string }} Message */

export async function listen() {
  /** @type {Message[]} */
  const messages = [];
  const arrivals = new EventEmitter();
  const server = createServer(async (request, response) => {
    const headers = /** @type {Record<string, string>} */ (request.headers);
    const message = { id: headers["webhook-id"], headers, body: Buffer.concat(await request.toArray()).toString() };
    // A new leader may repeat the last message, and no other.
    const isNew = messages.at(-1)?.id !== message.id;
    if (isNew) messages.push(message);
    response.end();
    if (isNew) arrivals.emit("message", message);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  return {
    url: `http://127.0.0.1:${port}/hook`,
    /** @param {(message: Message) => void} listener */
    onMessage(listener) {
      arrivals.on("message", listener);
    },
    /** @param {number} count */
    async atLeast(count) {
      while (messages.length < count) await once(arrivals, "message", { signal: AbortSignal.timeout(PATIENCE_MS) });
      return messages;
    },
  };
}
