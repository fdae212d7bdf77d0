// `kubun store snapshot save`: takes a snapshot of a running etcd (kubun's or upstream's), or of a
// stopped member's data directory. The file is renamed into place once it is complete and synced.

import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { chownToSudoUser } from "../../../cluster/model/owner.ts";
import { writeDurableStream } from "../../../platform/files.ts";
import { realPath } from "../../../platform/real-path.ts";
import type { FlagValues } from "../../model/flags.ts";
import { bool, command, duration, optionalText, text, UsageError } from "../../model/flags.ts";
import { requireFileArgument } from "./arguments.ts";

const HASH_BYTES = 32;

const flags = {
  "data-dir": optionalText(
    "DIR",
    "take the snapshot offline, from the data directory of a stopped etcd member or cluster",
  ),
  endpoints: text(
    "URL",
    "127.0.0.1:2379",
    "etcd member to connect to: host:port, or an http://, https:// or unix:// URL",
  ),
  cacert: optionalText("FILE", "CA file to verify the server's certificate"),
  cert: optionalText("FILE", "client certificate file"),
  key: optionalText("FILE", "private key file for --cert"),
  user: optionalText("NAME:PASSWORD", "user name and password, if etcd authentication is enabled"),
  "insecure-skip-tls-verify": bool(false, "do not verify the server's certificate"),
  "command-timeout": duration(0, "timeout of the command (default: none)"),
};

export default command({
  name: "store snapshot save",
  progressMessage: "taking the snapshot",
  summary:
    "Saves a snapshot of etcd to a file, which 'etcd snapshot restore' or etcd's own tools can restore",
  examples: [
    ["kubun etcd snapshot save backup.db --endpoints 127.0.0.1:2379", "Back up a running etcd"],
    [
      "kubun etcd snapshot save backup.db --data-dir /var/lib/etcd",
      "Back up a stopped etcd member from its data directory",
    ],
  ],
  usage: "FILE",
  flags,
  maxArguments: 1,
  async run(values, args, given) {
    const path = requireFileArgument("save", args);
    const dir = values["data-dir"];
    if (dir !== undefined && given.size > 1)
      throw new UsageError(
        "--data-dir takes an offline snapshot and cannot be combined with connection flags",
      );
    if (dir === undefined) return write(path, fetchSnapshot(values));
    const { offlineSnapshot } = await import("../../../store/backup/offline.ts");
    return write(path, offlineSnapshot(dir));
  },
});

/**
 * Writes a snapshot and verifies its checksum. The last 32 bytes, which may span chunks, are the
 * SHA-256 of the preceding bytes.
 */
async function write(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const target = realPath(path);
  if (statSync(target, { throwIfNoEntry: false })?.isFile() === false)
    throw new UsageError(`${path} is not a regular file`);
  await writeDurableStream(target, 0o600, async (file) => {
    const hash = createHash("sha256");
    let tail: Uint8Array = new Uint8Array(0);
    let size = 0;
    for await (const chunk of chunks) {
      await file.writeFile(chunk);
      size += chunk.length;
      const bytes = Buffer.concat([tail, chunk]);
      const cut = Math.max(0, bytes.length - HASH_BYTES);
      hash.update(bytes.subarray(0, cut));
      tail = bytes.subarray(cut);
    }
    if (size % 512 !== HASH_BYTES) throw new Error(`sha256 checksum not found [bytes: ${size}]`);
    if (!hash.digest().equals(tail))
      throw new Error("the snapshot does not match the checksum that the server sent");
    chownToSudoUser(file.fd);
  });
  process.stdout.write(`Snapshot saved at ${path}\n`);
}

async function* fetchSnapshot(values: FlagValues<typeof flags>): AsyncGenerator<Uint8Array> {
  const { address, secure } = endpoint(values.endpoints);
  const [{ connect, createClient }, { Auth, Maintenance }] = await Promise.all([
    import("../../../rpc/client.ts"),
    import("../../../rpc/gen/etcd/rpc_pb.ts"),
  ]);
  const pem = (file: string | undefined) =>
    file === undefined ? undefined : readFileSync(file, "utf8");
  const tls = {
    ca: pem(values.cacert),
    cert: pem(values.cert),
    key: pem(values.key),
    insecureSkipVerify: values["insecure-skip-tls-verify"],
  };
  const channel = connect(address, secure ? { tls } : {});
  try {
    const headers = await credentials(values.user, (name, password) =>
      createClient(Auth, channel).authenticate({ name, password }),
    );
    const timeout = values["command-timeout"] || undefined;
    for await (const { blob } of createClient(Maintenance, channel).snapshot(
      {},
      { headers, timeout },
    ))
      yield blob;
  } finally {
    channel.close();
  }
}

function endpoint(text: string) {
  const unix = /^unix:\/\/(.+)$/.exec(text);
  if (unix) return { address: { unix: unix[1]! }, secure: false };
  const url = text.includes("://") ? text : `http://${text}`;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  const port = Number(/:(\d+)\/?$/.exec(url)?.[1]);
  if (!parsed || !["http:", "https:"].includes(parsed.protocol) || !port)
    throw new UsageError(
      `invalid value ${JSON.stringify(text)} for flag --endpoints: must be one host:port, http://, https:// or unix:// URL`,
    );
  return {
    address: { host: parsed.hostname.replace(/^\[|\]$/g, ""), port },
    secure: parsed.protocol === "https:",
  };
}

async function credentials(
  user: string | undefined,
  authenticate: (name: string, password: string) => Promise<{ token: string }>,
) {
  if (user === undefined) return undefined;
  const at = user.indexOf(":");
  if (at < 1) throw new UsageError("invalid value for flag --user: must be NAME:PASSWORD");
  const { token } = await authenticate(user.slice(0, at), user.slice(at + 1));
  return { token };
}
