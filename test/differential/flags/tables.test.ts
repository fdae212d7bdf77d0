// Compares kubun's flag tables with what upstream's programs say about their flags.
//
// @peers upstream
// @reads src/components/ src/cmd/components/
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { parseDocument } from "../../../src/api/config/documents.ts";
import { commands } from "../../../src/cmd/table.ts";
import { apiServerFlags } from "../../../src/components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../../src/components/controller-manager/flags.ts";
import { meansUnset } from "../../../src/components/model/parse-flags.ts";
import { proxyFlags } from "../../../src/components/proxy/flags.ts";
import { schedulerFlags } from "../../../src/components/scheduler/flags.ts";
import { mustRun } from "../../../src/platform/process.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { upstream, upstreamProgram } from "../../e2e/support/upstream.ts";
import { commandOf, sides, Workspace } from "./programs.ts";

interface UpstreamFlag {
  name: string;
  /** pflag's name of the type. Empty for a boolean. */
  type: string;
  fallback: string;
}

async function flagsOf(program: string): Promise<UpstreamFlag[]> {
  const help = await mustRun([upstream(program), "--help"]);
  return help
    .split(/^ {2,6}(?:-\w, )?--(?=[a-z])/m)
    .slice(1)
    .map((entry) => {
      const [, name, type = ""] = /^([\w-]+)(?: (\S+))?/.exec(entry)!;
      const zero =
        type === "" ? "false" : type === "duration" ? "0s" : /int|float/.test(type) ? "0" : "";
      return { name: name!, type, fallback: /\(default "?([^")]*)"?\)$/m.exec(entry)?.[1] ?? zero };
    });
}

/**
 * Silent values that are not upstream's default. Each asks for what kubun always does.
 */
const alwaysSo: Readonly<Record<string, string>> = {
  "profiling=false": "/debug/pprof is not served: secure-port.test.ts",
  "contention-profiling=false": "it only adds to /debug/pprof",
  "permit-address-sharing=true":
    "a restarted scheduler binds its port at once: secure-port.test.ts",
  "kube-api-content-type=application/json": "requests are JSON: secure-port.test.ts",
  "configure-cloud-routes=false": "upstream has no cloud routes either since 1.31",
  "disable-attach-detach-reconcile-sync=true": "upstream verified only in-tree volumes",
  "cloud-provider=external": "controller-manager.test.ts runs both sides with it",
};

const secondsOf = (text: string): string => text.replace(/^(\d+m)0s$/, "$1").replace(/^0s$/, "0");

const programs = [
  ["kube-apiserver", apiServerFlags],
  ["kube-controller-manager", controllerManagerFlags],
  ["kube-scheduler", schedulerFlags],
  ["kube-proxy", proxyFlags],
] as const;

for (const [program, component] of programs)
  describe.skipIf(lacks(upstreamProgram(program)))(program, () => {
    const ownFlags = async () =>
      (await commands.find((c) => c.name === component.name)!.load()).flags;

    test("a value that is accepted silently is upstream's default, or has a reason", async () => {
      const others = (await flagsOf(program)).flatMap(({ name, fallback }) =>
        (component.unused[name]?.acceptedValues ?? [])
          .filter((value) => value !== "" && secondsOf(value) !== secondsOf(fallback))
          .map((value) => `${name}=${value}`),
      );
      expect(others.filter((each) => !(each in alwaysSo))).toEqual([]);
    });

    test("each flag is known, takes an empty text, and combines if it is a list or a map", async () => {
      const own = await ownFlags();
      const problems = (await flagsOf(program)).flatMap(({ name, type }) => {
        const flag = own[name];
        if (!flag) return name === "help" ? [] : `${name} is unknown`;
        if (flag.hidden) return [];
        const isCollection = /^(strings|stringArray|map|stringTo|colon|namedCert|pattern)/.test(
          type,
        );
        // kubun has one version for all components.
        if (isCollection && !flag.merge && name !== "emulated-version")
          return `${name} does not combine`;
        if (!isCollection && !/^(string|ip)$/.test(type)) return [];
        if (!meansUnset(flag, "")) flag.parse("");
        return [];
      });
      expect(problems).toEqual([]);
    });
  });

test.skipIf(lacks(upstreamProgram("kube-proxy")))(
  "--write-config-to writes a file from which upstream reads the same settings",
  async () => {
    await using space = new Workspace();
    const flags =
      "--proxy-mode=ipvs --cluster-cidr=10.1.0.0/16 --masquerade-all --conntrack-min=7 --ipvs-sync-period=9s --nodeport-addresses=primary";
    for (const side of sides) {
      const [written, reread] = [`${space.dir}/${side}`, `${space.dir}/${side}-again`];
      await mustRun([
        ...commandOf(side, "kube-proxy"),
        ...flags.split(" "),
        `--write-config-to=${written}`,
      ]);
      await mustRun([upstream("kube-proxy"), `--config=${written}`, `--write-config-to=${reread}`]);
      expect(parseDocument(readFileSync(reread, "utf8")), side).toMatchObject({
        mode: "ipvs",
        clusterCIDR: "10.1.0.0/16",
        nodePortAddresses: ["primary"],
        iptables: { masqueradeAll: true },
        conntrack: { min: 7 },
        ipvs: { syncPeriod: "9s" },
      });
    }
  },
);

test("the scheduler's --write-config-to keeps its profiles, and adds its flags", async () => {
  await using space = new Workspace();
  const head = { apiVersion: "kubescheduler.config.k8s.io/v1", kind: "KubeSchedulerConfiguration" };
  const profiles = [{ schedulerName: "mine" }];
  const flags = [
    `--config=${space.file("in", { ...head, profiles })}`,
    "--leader-elect-retry-period=3s",
  ];
  await mustRun([
    ...commandOf("kubun", "kube-scheduler"),
    ...flags,
    `--write-config-to=${space.dir}/out`,
  ]);
  expect(parseDocument(readFileSync(`${space.dir}/out`, "utf8"))).toMatchObject({
    ...head,
    profiles,
    leaderElection: { retryPeriod: "3s" },
  });
});
