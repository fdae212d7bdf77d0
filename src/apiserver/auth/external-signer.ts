// Signs service account tokens through an external JWT signer (--service-account-signing-endpoint,
// KEP-740).

import { createPublicKey } from "node:crypto";
import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { logger } from "../../platform/log.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import { ExternalJWTSigner } from "../../rpc/gen/externaljwt/v1_pb.ts";
import type { CallOptions, Client } from "../../rpc/model/types.ts";
import type { Signer, SignerKey } from "../model/signer.ts";

const jwtHeader = struct("plugin.header", { alg: "string", kid: "string", typ: "string" });

const log = logger("kube-apiserver");

/** Milliseconds. */
const START_TIMEOUT = 60_000;
const CALL_TIMEOUT = 10_000;
const RETRY_DELAY = 10_000;
/** How long a known key waits for a refresh. A signer that hangs must not stall every pod. */
const MAX_STALE_WAIT = 1000;
/**
 * The minimum milliseconds between key fetches triggered by an unknown key ID. Any client can send
 * such a token.
 */
const MIN_FETCH_INTERVAL = 1000;
const MIN_LIFETIME_SECONDS = 600;
const algorithms = ["RS256", "ES256", "ES384", "ES512"];

export class ExternalSigner implements Signer {
  maxSeconds = 0;
  readonly #channel: Channel;
  readonly #client: Client<typeof ExternalJWTSigner>;
  readonly #now: () => number;
  #keys: readonly SignerKey[] = [];
  #fetchedAt = 0;
  #staleAt = 0;
  #fetching: Promise<void> | undefined;
  #isFailing = false;

  private constructor(socket: string, now: () => number) {
    this.#channel = connect({ unix: socket.replace(/^@/, "\0") });
    this.#client = createClient(ExternalJWTSigner, this.#channel);
    this.#now = now;
  }

  /**
   * Rejects if the signer does not come up within a minute, or has no valid keys.
   * @param socket a path, or "@" and the name of an abstract socket
   */
  static async open(socket: string, now: () => number = Date.now): Promise<ExternalSigner> {
    const signer = new ExternalSigner(socket, now);
    try {
      await signer.#fetch({ timeout: START_TIMEOUT, waitForReady: true });
      signer.maxSeconds = Number(
        (await signer.#client.metadata({}, { timeout: CALL_TIMEOUT })).maxTokenExpirationSeconds,
      );
      if (signer.maxSeconds < MIN_LIFETIME_SECONDS)
        throw new Error(
          `its maximum token lifetime (${signer.maxSeconds}s) is less than ${MIN_LIFETIME_SECONDS}s`,
        );
      return signer;
    } catch (error) {
      signer.close();
      throw error;
    }
  }

  get cacheSeconds(): number {
    return Math.max(0, Math.floor((this.#staleAt - this.#now()) / 1000));
  }

  close(): void {
    this.#channel.close();
  }

  async sign(claims: object): Promise<string> {
    const payload = Buffer.from(JSON.stringify(claims)).toString("base64url");
    const { header, signature } = await this.#client.sign(
      { claims: payload },
      { timeout: CALL_TIMEOUT },
    );
    const {
      alg = "",
      kid,
      typ,
      ...others
    } = decodeReply<Partial<Record<string, string>>>(Buffer.from(header, "base64url"), jwtHeader, {
      unknownFields: "keep",
    });
    if (typ !== "JWT" || !algorithms.includes(alg) || !kid || Object.keys(others).length > 0)
      throw new Error(
        `the external JWT signer's header must have exactly typ JWT, a kid, and an alg of ${algorithms.join(", ")}`,
      );
    if (!signature) throw new Error("the external JWT signer returned an empty signature");
    // If the signer used a new key, fetch it now so that the token can be verified immediately.
    if (!this.#keys.some(({ id }) => id === kid)) await this.#refresh();
    if (this.#keys.some(({ id, isPublished }) => id === kid && !isPublished))
      throw new Error(
        `key used for signing JWT (kid: ${kid}) is excluded from OIDC discovery docs`,
      );
    return `${header}.${payload}.${signature}`;
  }

  async keys(id?: string): Promise<readonly SignerKey[]> {
    const matchingKeys = () => this.#keys.filter((key) => !id || key.id === id);
    const isKnown = matchingKeys().length > 0;
    const refreshAt = isKnown ? this.#staleAt : this.#fetchedAt + MIN_FETCH_INTERVAL;
    const refreshed = this.#now() >= refreshAt ? this.#refresh() : undefined;
    if (!isKnown) await refreshed;
    else if (refreshed && !this.#isFailing) await waitAtMost(refreshed, MAX_STALE_WAIT);
    return matchingKeys();
  }

  /** Fetches the public keys again. If the fetch fails, the cached keys remain in use. */
  #refresh(): Promise<void> {
    this.#fetching ??= this.#fetch()
      .catch((error: unknown) => {
        log.error(
          "Failed to fetch keys from the external JWT signer; keeping the previous ones",
          error,
        );
        this.#isFailing = true;
        this.#staleAt = this.#now() + RETRY_DELAY;
      })
      .finally(() => {
        this.#fetchedAt = this.#now();
        this.#fetching = undefined;
      });
    return this.#fetching;
  }

  async #fetch(options: CallOptions = { timeout: CALL_TIMEOUT }): Promise<void> {
    const { keys, refreshHintSeconds } = await this.#client.fetchKeys({}, options);
    if (refreshHintSeconds <= 0n)
      throw new Error(`found invalid refresh hint (${refreshHintSeconds}s)`);
    if (keys.length === 0) throw new Error("found no keys");
    this.#keys = keys.map(({ keyId: id, key, excludeFromOidcDiscovery }) => {
      if (!id) throw new Error("found a key without an ID");
      return {
        id,
        key: createPublicKey({ key: Buffer.from(key), format: "der", type: "spki" }),
        isPublished: !excludeFromOidcDiscovery,
      };
    });
    this.#isFailing = false;
    this.#staleAt = this.#now() + Number(refreshHintSeconds) * 1000;
  }
}
