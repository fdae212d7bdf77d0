// What `kubun rotate` and the machines send each other through the API.
//
// Private keys are encrypted for a key that exists only in the memory of the receiving process, so
// no file, backup or history decrypts them. Messages of control planes are signed with the CA key:
// the permission to write a ConfigMap must be enough neither to install a CA nor to receive one.
import { createECDH, type ECDH, hkdfSync, sign, verify, X509Certificate } from "node:crypto";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { seal, unseal } from "../../platform/crypto/seal.ts";
import type { ClusterKeys } from "./keys.ts";
import type { KeyState, Stage } from "./plan.ts";

/** A control plane reports in the settings ConfigMap. A worker may write only its Node. */
export const reportKey = (machine: string): string => `rotation.${machine}`;
export const REPORT_ANNOTATION = "kubun.dev/rotation";

export interface RotationRequest {
  /** The ID of one run of the command. Every machine answers with a report. */
  id: string;
  /** The signed StageCommand for each machine, by its name. */
  orders: Record<string, string>;
}

export interface MachineReport extends KeyState {
  /** The ID of the request. */
  id: string;
  name: string;
  /** Names of the nodes on the machine. */
  nodes: string[];
  /** The public key of the machine's process. */
  publicKey: string;
  /** Why the machine cannot continue the rotation. */
  failure?: string | undefined;
}

export interface StageCommand {
  /**
   * The `publicKey` from the target machine's report. The key changes when the process restarts
   * after a stage, which prevents replay.
   */
  recipient: string;
  stage: Stage;
  /** PEM of the new CA certificate. */
  ca: string;
  /** The encrypted private keys, for a control plane only. */
  keys?: { sender: string; sealed: string } | undefined;
}

/** Parses a message. Returns undefined if it is missing or malformed. */
export function parseMessage<T>(text: string | undefined): T | undefined {
  try {
    return JSON.parse(text ?? "") ?? undefined;
  } catch {
    return undefined;
  }
}

export function signMessage(message: StageCommand | MachineReport, caKey: string): string {
  const text = JSON.stringify(message);
  return `${sign("sha256", Buffer.from(text), caKey).toString("base64")} ${text}`;
}

/** Parses a signed message. Returns undefined unless one of the CAs in `trusted` has signed it. */
export function verifyMessage<T extends StageCommand | MachineReport>(
  signed: string | undefined,
  trusted: string,
): T | undefined {
  const [, signature = "", text = ""] = /^(\S+) (.*)$/s.exec(signed ?? "") ?? [];
  const isSigner = (ca: string) =>
    verify(
      "sha256",
      Buffer.from(text),
      new X509Certificate(ca).publicKey,
      Buffer.from(signature, "base64"),
    );
  return text && certificatesIn(trusted).some(isSigner) ? parseMessage(text) : undefined;
}

/** One side of an ephemeral key exchange (ECDH on P-256, and HKDF). */
export class KeyExchange {
  readonly #ecdh: ECDH = createECDH("prime256v1");
  readonly publicKey: string = this.#ecdh.generateKeys("base64");

  seal(keys: ClusterKeys, recipient: string): NonNullable<StageCommand["keys"]> {
    return { sender: this.publicKey, sealed: seal(keys, this.#sharedWith(recipient)) };
  }

  unseal({ sender, sealed }: NonNullable<StageCommand["keys"]>): ClusterKeys {
    return unseal(sealed, this.#sharedWith(sender));
  }

  #sharedWith(peer: string): Buffer {
    return Buffer.from(
      hkdfSync("sha256", this.#ecdh.computeSecret(peer, "base64"), "", "kubun rotate", 32),
    );
  }
}
