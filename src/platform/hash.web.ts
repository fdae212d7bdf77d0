// Hashes in JavaScript, because Web Crypto's are asynchronous.
import { hmac } from "@noble/hashes/hmac.js";
import { sha1 } from "@noble/hashes/legacy.js";
import { sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import { sha3_256 } from "@noble/hashes/sha3.js";
import { Buffer } from "./buffer.ts";
import type * as native from "./hash.ts";

export { equalBytes as timingSafeEqual } from "@noble/curves/utils.js";

const algorithms = { sha1, sha256, sha384, sha512, "sha3-256": sha3_256 };

const bytesOf = (data: string | Uint8Array): Uint8Array =>
  typeof data === "string" ? Buffer.from(data) : data;

interface HashState {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array;
}

class Hash implements native.Hash {
  readonly #state: HashState;

  constructor(state: HashState) {
    this.#state = state;
  }

  update(data: string | Uint8Array): this {
    this.#state.update(bytesOf(data));
    return this;
  }

  digest(): Buffer;
  digest(encoding: BufferEncoding): string;
  digest(encoding?: BufferEncoding): Buffer | string {
    const bytes = Buffer.from(this.#state.digest());
    return encoding ? bytes.toString(encoding) : bytes;
  }
}

export const createHash: typeof native.createHash = (name) => new Hash(algorithms[name].create());
export const createHmac: typeof native.createHmac = (name, key) =>
  new Hash(hmac.create(algorithms[name], bytesOf(key)));
export const hexDigest: typeof native.hexDigest = (name, data) =>
  createHash(name).update(data).digest("hex");
