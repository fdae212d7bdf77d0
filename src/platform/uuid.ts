/** Returns a random UUID (version 4), for code that also runs on Web APIs alone. */
export { randomUUID } from "node:crypto";
