// PEM blocks (RFC 7468), read as leniently as Go's encoding/pem does.
import { Buffer } from "../../buffer.ts";

export interface PemBlock {
  /** Such as "CERTIFICATE". */
  readonly type: string;
  /** Whether the block has RFC 1421 headers, such as Proc-Type. */
  readonly hasHeaders: boolean;
  readonly bytes: Buffer;
}

const BEGIN = "-----BEGIN ";
const DASHES = "-----";

/** The blocks of a text. Malformed blocks and the text between blocks are skipped. */
export function pemBlocks(text: string): PemBlock[] {
  const blocks: PemBlock[] = [];
  let open: { type: string; hasHeaders: boolean; base64: string } | undefined;
  for (const line of text.split("\n").map((l) => l.trimEnd())) {
    if (line.startsWith(BEGIN) && line.endsWith(DASHES))
      open = { type: line.slice(BEGIN.length, -DASHES.length), hasHeaders: false, base64: "" };
    else if (!open) continue;
    else if (line.startsWith("-----END ")) {
      const { type, hasHeaders, base64 } = open;
      if (
        line === `-----END ${type}-----` &&
        base64.length % 4 === 0 &&
        /^[A-Za-z0-9+/]*={0,2}$/.test(base64)
      )
        blocks.push({ type, hasHeaders, bytes: Buffer.from(base64, "base64") });
      open = undefined;
    } else if (open.base64 === "" && line.includes(":")) open.hasHeaders = true;
    else open.base64 += line.replace(/[ \t]/g, "");
  }
  return blocks;
}

export const encodePem = (type: string, bytes: Buffer): string =>
  `-----BEGIN ${type}-----\n${bytes.toString("base64").replace(/.{64}(?=.)/g, "$&\n")}\n-----END ${type}-----\n`;
