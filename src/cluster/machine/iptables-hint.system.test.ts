import { expect, test } from "bun:test";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

/** Runs a script with a network and a /run of its own, in which `add` and `remove` are commands. */
const onMachine = (script: string): Promise<string> =>
  mustRun(
    [
      "unshare",
      "--net",
      "--mount",
      "sh",
      "-ec",
      `mount -t tmpfs tmpfs /run
      add() { "$0" -e '(await import("./iptables-hint.ts")).addIptablesHint(false, true)'; }
      remove() { "$0" -e '(await import("./iptables-hint.ts")).removeIptablesHint()'; }
      ${script}`,
      process.execPath,
    ],
    { cwd: import.meta.dirname },
  );

test.skipIf(lacks("root", "nft", "iptables-nft-save"))(
  "iptables shows KUBE-IPTABLES-HINT while a node runs, and nothing stays",
  async () => {
    const script = "add; add; iptables-nft-save -t mangle | grep KUBE; remove; nft list ruleset";
    expect(await onMachine(script)).toBe(":KUBE-IPTABLES-HINT - [0:0]\n");
  },
);

test.skipIf(lacks("root", "nft"))("the chains of other programs stay", async () => {
  const list = "nft list ruleset | grep chain";
  const later = await onMachine(`add; nft add chain ip mangle OTHER; remove; ${list}`);
  expect(later.trim()).toBe("chain OTHER {");
  const own = "nft add table ip mangle; nft add chain ip mangle KUBE-IPTABLES-HINT";
  const earlier = await onMachine(`${own}; add; remove; ${list}`);
  expect(earlier.trim()).toBe("chain KUBE-IPTABLES-HINT {");
});

test.skipIf(lacks("root", "nft", "iptables-nft-save"))(
  "the table goes after a firewall's reload, unless the firewall has a rule or a policy there",
  async () => {
    const reloaded = "add; iptables-nft-save | iptables-nft-restore";
    expect(await onMachine(`${reloaded}; remove; nft list ruleset`)).toBe("");
    for (const change of ["-P INPUT DROP", "-A INPUT -j DROP"]) {
      const script = `${reloaded}; iptables-nft -t mangle ${change}; remove`;
      const left = await onMachine(`${script}; iptables-nft -t mangle -S; nft list ruleset`);
      expect(left).toContain(change);
      expect(left).toContain("chain OUTPUT");
    }
  },
);
