// Test helpers for pod networks.
import { elementCommands } from "./commands.ts";
import type { NftScript } from "./table.ts";

/** A fake of the nftables subset that tables use. It rejects what the kernel would. */
export class FakeNft {
  chains = new Map<string, string[]>();
  /** Sets and maps, with their definitions. */
  sets = new Map<string, string>();
  elements = new Map<string, string>();

  apply(script: string): void {
    for (const line of script.trimEnd().split("\n")) this.#line(line);
    for (const [name, rules] of this.chains)
      for (const rule of rules)
        for (const [, target] of rule.matchAll(/(?:goto|jump) ([^\s,}]+)/g))
          if (!this.chains.has(target!))
            throw new Error(`${name} refers to ${target}, which is not there`);
    for (const [id, value] of this.elements) {
      const target = /goto (\S+)/.exec(value)?.[1];
      if (target && !this.chains.has(target))
        throw new Error(`${id} refers to ${target}, which is not there`);
    }
  }

  /** Applies a script in stages, as `Nft` does. Returns the stages that affected traffic. */
  applyScript({ text, stages }: Pick<NftScript, "text" | "stages">): string[] {
    const exists = this.chains.size + this.sets.size > 0;
    const steps =
      stages && !(stages.createsTable && exists)
        ? [
            stages.before,
            elementCommands(stages.newSetElements),
            elementCommands(stages.elements),
            stages.after,
          ]
        : [text];
    return steps.filter((step) => {
      const before = this.reachable;
      if (step) this.apply(step);
      return this.reachable !== before;
    });
  }

  #line(line: string): void {
    const [verb, what, , , name = "", ...rest] = line.split(" ");
    const text = rest.join(" ");
    if (what === "table") {
      if (verb === "delete")
        Object.assign(this, { chains: new Map(), sets: new Map(), elements: new Map() });
    } else if (what === "chain") {
      if (verb === "add") this.chains.set(name, this.chains.get(name) ?? []);
      else if (!this.chains.has(name)) throw new Error(`no chain ${name}`);
      else if (verb === "flush") this.chains.set(name, []);
      else this.chains.delete(name);
    } else if (what === "rule") {
      const chain = this.chains.get(name);
      if (!chain) throw new Error(`no chain ${name}`);
      for (const [, set] of text.matchAll(/@(\S+)/g))
        if (!this.sets.has(set!)) throw new Error(`no set ${set}`);
      chain.push(text);
    } else if (what === "set" || what === "map") {
      if (verb === "add") {
        if ((this.sets.get(name) ?? text) !== text) throw new Error(`set ${name} is another`);
        this.sets.set(name, text);
      } else {
        if ([...this.chains.values()].flat().some((r) => `${r} `.includes(`@${name} `)))
          throw new Error(`set ${name} is in use`);
        if (!this.sets.delete(name)) throw new Error(`no set ${name}`);
        for (const id of this.elements.keys())
          if (id.startsWith(`${name} `)) this.elements.delete(id);
      }
    } else if (what === "element") {
      if (!this.sets.has(name)) throw new Error(`no set ${name}`);
      for (const element of text.slice(2, -2).split(", ")) {
        const [key, value = ""] = element.split(" : ");
        if (verb === "delete") {
          if (!this.elements.delete(`${name} ${key}`)) throw new Error(`no element ${key}`);
        } else if (this.elements.has(`${name} ${key}`)) throw new Error(`element ${key} exists`);
        else this.elements.set(`${name} ${key}`, value);
      }
    } else throw new Error(`what is ${line}`);
  }

  /** The chains and sets that are reachable from the base chain. */
  get reachable(): string {
    const found = new Map<string, unknown>();
    const follow = (name: string) => {
      if (found.has(name)) return;
      const elements = [...this.elements].filter(([id]) => id.startsWith(`${name} `)).sort();
      const rules = this.chains.get(name) ?? [];
      found.set(name, [rules, elements]);
      for (const text of [...rules, ...elements.map(([, value]) => value)])
        for (const [, next] of text.matchAll(/(?:goto |jump |@)([^\s,}]+)/g)) follow(next!);
    };
    follow("forward");
    return JSON.stringify([...found].sort());
  }

  get state() {
    const sorted = <V>(m: Map<string, V>) => [...m].sort(([a], [b]) => (a < b ? -1 : 1));
    return {
      chains: sorted(this.chains),
      sets: sorted(this.sets),
      elements: sorted(this.elements),
    };
  }
}

/**
 * A script that stands in for nft on a kernel without these expressions. `nft` is the path of the
 * real program.
 */
export const nftWithout = (expressions: readonly string[], nft: string): string => `#!/bin/sh
case "$*" in *"-f -") input=$(cat) ;; *) input= ;; esac
if printf '%s\\n' "$* $input" | grep -Ewq '${expressions.join("|")}'; then
  echo "Error: Could not process rule: No such file or directory" >&2
  exit 1
fi
printf '%s\\n' "$input" | ${nft} "$@"
`;

/** A command prefix that replaces nft with `nftWithout`. */
export const prefixWithout = (expressions: readonly string[]): string[] => [
  "sh",
  "-c",
  `[ "$0" = nft ] || exec "$0" "$@"\n${nftWithout(expressions, "nft")}`,
];
