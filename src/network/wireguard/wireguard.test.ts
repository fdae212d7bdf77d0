import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadPrivateKey, publicKeyOf } from "./keys.ts";
import { configChanges, decodeDevice, type WireGuardPeer } from "./messages.ts";

const base64 = (hex: string) => Buffer.from(hex, "hex").toString("base64");
// Alice's keys in RFC 7748, section 6.1.
const privateKey = base64("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a");
const publicKey = base64("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a");

test("a public key is the X25519 one", () => expect(publicKeyOf(privateKey)).toBe(publicKey));

test("a private key is created once, for its owner only", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-wireguard-"));
  try {
    const file = join(dir, "keys/wgkey");
    expect(loadPrivateKey(file)).toBe(loadPrivateKey(file));
    expect(statSync(file).mode & 0o777).toBe(0o400);
    writeFileSync(join(dir, "other"), "text");
    expect(() => loadPrivateKey(join(dir, "other"))).toThrow(
      "does not contain a WireGuard private key",
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
});

const peer: WireGuardPeer = {
  publicKey: base64("11".repeat(32)),
  presharedKey: base64("22".repeat(32)),
  endpoint: { host: "2001:db8::2", port: 51820 },
  keepalive: 25,
  allowedIPs: ["10.5.1.0/24", "fd00:5::/64"],
};

function changes(
  desired: WireGuardPeer[],
  found: WireGuardPeer[],
  { age = 10, previous = desired } = {},
) {
  const peers = new Map(found.map((p) => [p.publicKey, { ...p, lastHandshake: 1000 - age }]));
  return configChanges(
    "wg0",
    { privateKey, port: 51820, peers: desired },
    { publicKey, port: 51820, peers },
    previous,
    1000,
  );
}

test("peers are added and removed, and one that is right is left alone", () => {
  expect([...decodeDevice(changes([peer], []).map(({ body }) => body)).peers.values()]).toEqual([
    { ...peer, lastHandshake: 0 },
  ]);
  expect(changes([peer], [peer])).toEqual([]);
  expect(changes([], [peer]).map(({ description }) => description)).toEqual([
    `remove peer ${peer.publicKey} from wg0`,
  ]);
});

test("an endpoint that the kernel learned through NAT is kept until the session expires or the peer moves", () => {
  const translated = { ...peer, endpoint: { host: "192.0.2.9", port: 40000 } };
  expect(changes([peer], [translated])).toEqual([]);
  expect(changes([peer], [translated], { age: 200 })).toHaveLength(1);
  expect(changes([peer], [translated], { previous: [translated] })).toHaveLength(1);
});
