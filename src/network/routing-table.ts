// A routing table that belongs to one interface, and the policy rules (ip-rule(8)) that lead to it.
import { createHash } from "node:crypto";
import type { Family } from "../api/rules/ip.ts";
import { run } from "../platform/process.ts";
import { IpRoute } from "./iproute.ts";

export interface RoutingRule {
  family: Family;
  /** The priority and selector, such as "priority 90 to 192.0.2.1". */
  text: string;
}

const familyFlags: Record<Family, string> = { IPv4: "-4", IPv6: "-6" };
const families = Object.keys(familyFlags) as Family[];

export class RoutingTable {
  /** Follows from the interface's name, so that a later process finds the table. */
  readonly number: number;
  readonly #prefix: readonly string[];
  #routes = new Set<string>();
  readonly #rules: Record<Family, Set<string>> = { IPv4: new Set(), IPv6: new Set() };

  /** @param prefix precedes each command, such as `ip netns exec NAME` */
  constructor(link: string, prefix: readonly string[] = []) {
    this.number = 0x6b000000 + createHash("sha256").update(link).digest().readUIntBE(0, 3);
    this.#prefix = prefix;
  }

  /**
   * Adds the routes, and makes these the only rules. Returns the errors, whose commands the next
   * call tries again. A kernel may have no support for several tables.
   */
  async sync(routes: readonly string[], rules: readonly RoutingRule[]): Promise<string[]> {
    const errors: string[] = [];
    const add = async (ip: IpRoute, command: string, desired: string[], done: Set<string>) => {
      const missing = [...new Set(desired).difference(done)];
      const commands = missing.map((text) => `${command} ${text} table ${this.number}`);
      for (const [i, result] of (await ip.apply("ip", commands)).entries())
        if (result.failed === undefined) done.add(missing[i]!);
        else errors.push(`ip ${result.command}: ${result.failed}`);
    };
    for (const family of families) {
      const ip = new IpRoute(this.#prefix, [familyFlags[family]]);
      const desired = rules.filter((rule) => rule.family === family).map(({ text }) => text);
      // The new rules come first, because one may take over the traffic of an obsolete one.
      await add(ip, "rule add", desired, this.#rules[family]);
      const obsolete = [...this.#rules[family].difference(new Set(desired))];
      await ip.apply(
        "ip",
        obsolete.map((text) => `rule del ${text} table ${this.number}`),
      );
      for (const text of obsolete) this.#rules[family].delete(text);
    }
    // A kernel that refuses the rules would put the routes into its main table.
    if (errors.length > 0 && families.every((family) => this.#rules[family].size === 0))
      return errors;
    await add(new IpRoute(this.#prefix), "route replace", [...routes], this.#routes);
    return errors;
  }

  /** Removes the rules and routes, also those of an earlier process. */
  async clear(): Promise<void> {
    this.#routes = new Set();
    for (const family of families) {
      this.#rules[family].clear();
      // These fail where there is nothing to remove.
      for (const object of ["rule", "route"])
        await run([
          ...[...this.#prefix, "ip", familyFlags[family]],
          ...[object, "flush", "table", String(this.number)],
        ]);
    }
  }
}
