// No controller of upstream's program is left out of the comparison.
//
// @peers upstream
import { expect, test } from "bun:test";
import { unimplementedControllers } from "../../../src/controllers/unimplemented.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { upstream, upstreamProgram } from "../setup.ts";
import { notCompared, suites } from "./scripted/suites.ts";

function defaultControllers(): string[] {
  const help = Bun.spawnSync([upstream("kube-controller-manager"), "--help"]).stdout.toString();
  const namesAfter = (heading: string): string[] =>
    new RegExp(`${heading}: (.*)`).exec(help)![1]!.match(/[\w-]+-controller\b/g)!;
  const disabled = namesAfter("Disabled-by-default controllers");
  return namesAfter("All controllers").filter((name) => !disabled.includes(name));
}

test.skipIf(lacks(upstreamProgram("kube-controller-manager")))(
  "each default controller that kubun has is in a suite of scripts, or has a reason",
  () => {
    const compared = new Set(suites.flatMap(({ controllers }) => controllers));
    const all = defaultControllers();
    expect(all).toContain("deployment-controller");
    const missing = all.filter(
      (name) => !compared.has(name) && !notCompared[name] && !unimplementedControllers[name],
    );
    expect(missing).toEqual([]);
    expect(Object.keys(notCompared).filter((name) => compared.has(name))).toEqual([]);
  },
);
