// Sends every row of the spec through restart, join, backup and clone.
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeArchive, encodeArchive } from "../../backup/archive.ts";
import { cloneCluster } from "../../backup/clone/clone.ts";
import { cloneSettings } from "../../backup/clone/settings.ts";
import { headerOf, readState } from "../../backup/read-state.ts";
import { writeState } from "../../backup/write-state.ts";
import { allFlags } from "../../cmd/cluster/up/flags.ts";
import { withSpecValues } from "../../cmd/cluster/up/request.ts";
import { specFileOf } from "../../cmd/cluster/up/spec-document.ts";
import { readSpecFile } from "../../cmd/cluster/up/spec-file.ts";
import { parseFlags } from "../../cmd/model/flags.ts";
import { Store } from "../../store/mod.ts";
import { kubunDistribution } from "../distribution.ts";
import { resolveContextOf } from "../facts/context.ts";
import { bundleOf } from "../join/control-plane-token.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import type { ClusterSpec, SettingKey, SpecValues } from "../model/spec.ts";
import { settingRows, specSettings } from "../model/spec.ts";
import {
  decodeValues,
  encodeValues,
  isSameValue,
  specFromValues,
  specToValues,
  withSpec,
} from "../model/spec-values.ts";
import { storePrefixOf } from "../model/stored-object.ts";
import { flagsOfValues } from "./changes.ts";
import { resolveSpec } from "./resolve.ts";
import { saveSpec } from "./save.ts";
import { sampleSettings } from "./testing/samples.ts";

const resolveLocalSpec = (
  dir: DataDir,
  stored: ClusterFile | undefined,
  values: SpecValues,
  state?: "running",
) => resolveSpec(stored, values, resolveContextOf(dir, stored, state));

chooseDistributionsBy(async () => kubunDistribution);

const root = realpathSync(mkdtempSync(join(tmpdir(), "kubun-rows-")));
process.env.KUBUN_HOME ??= join(root, "home");
afterAll(() => rmSync(root, { recursive: true, force: true }));
const pem = join(root, "any.pem");
writeFileSync(pem, "");

const samples = sampleSettings(root, pem);

const externalEtcd: SettingKey[] = ["etcdServers", "etcdCafile", "etcdCertfile", "etcdKeyfile"];
const isolation: SettingKey[] = [
  "isolateNodes",
  "perNode",
  "nodeMounts",
  "nodeFiles",
  "dnsSearch",
  "portMappings",
];
/** Rows that exclude some of the others. */
const apart: SettingKey[][] = [
  ["ipv6Only", "controlPlaneOnly", "testing"],
  ["containerRuntimeEndpoint"],
  externalEtcd,
  isolation,
];
const groups = [
  settingRows.map(([key]) => key).filter((key) => !apart.flat().includes(key)),
  ...apart,
];

/** A copy uses the built-in etcd, and this machine lacks the node's address. */
const notRestored: SettingKey[] = ["name", "nodeIp", ...externalEtcd];
const notCloned: SettingKey[] = [
  ...notRestored,
  "nodeMounts",
  "portMappings",
  "contextPrefix",
  "port",
  "ingressHttpPort",
  "ingressHttpsPort",
  "registryPort",
  "loadBalancerAddress",
  "allowFrom",
  "manifests",
  "backupSchedule",
  "containerRuntimeEndpoint",
  "podCidr",
  "serviceCidr",
];
const notShared: SettingKey[] = [
  "registryUsers",
  ...isolation,
  "name",
  "contextPrefix",
  "nodeName",
  "nodeIp",
  "nodeLabels",
  "nodeTaints",
  "dockerConfig",
  "imageCacheSize",
  "bindAddress",
  "manifests",
  "mtu",
  "nodes",
  "simulatedNodes",
  "strictNodes",
  "skipSimulatedWebhooks",
  "allowUnenforcedLimits",
  "allowUnenforcedPolicies",
  "controlPlanes",
  "controlPlaneOnly",
  "runtime",
  "containerRuntimeEndpoint",
];

const newDir = (): DataDir => new DataDir(mkdtempSync(join(root, "cluster-")));
const note = (): void => {};

describe.each(groups.map((keys) => [keys.slice(0, 3).join(), keys] as const))(
  "the rows from %s on",
  (_, keys) => {
    const request: SpecValues = Object.fromEntries(
      keys.map((key) => [key, specSettings[key].parse(samples[key])]),
    );
    const lostIn = (spec: ClusterSpec) =>
      keys.filter((key) => !isSameValue(key, specToValues(spec)[key], request[key]));
    const among = (expected: SettingKey[]) => keys.filter((key) => expected.includes(key));

    /** A stopped cluster after one successful start. */
    async function started(): Promise<[DataDir, ClusterFile]> {
      const dir = newDir();
      const spec = resolveLocalSpec(dir, undefined, decodeValues(encodeValues(request)));
      saveSpec(dir, withSpec(dir.create(specFromValues({})), spec), {});
      const store = new Store({ dataDir: dir.file("etcd"), unsafeNoFsync: true });
      await store.start();
      await store.client().txn(
        [],
        [
          {
            type: "put",
            key: Buffer.from(`${storePrefixOf(spec)}configmaps/default/a`),
            value: Buffer.from("{}"),
          },
        ],
      );
      await store.stop();
      return [dir, dir.read()!];
    }

    test("differ from their defaults", () => expect(lostIn(specFromValues({}))).toEqual(keys));

    test("can be printed as flags that mean the same", async () => {
      const parsed = parseFlags({ name: "up", flags: allFlags }, flagsOfValues(request));
      expect(await withSpecValues(parsed, async (values) => values)).toEqual(request);
    });

    test("survive a restart, also with the file that `kubun config` prints", async () => {
      const [dir, cluster] = await started();
      expect(lostIn(resolveLocalSpec(dir, cluster, {}))).toEqual([]);
      writeFileSync(join(root, "spec.json"), JSON.stringify(await specFileOf(cluster, dir.path)));
      const { values } = await readSpecFile(join(root, "spec.json"));
      expect(lostIn(resolveLocalSpec(dir, cluster, values, "running"))).toEqual([]);
      expect(lostIn(resolveLocalSpec(dir, undefined, values))).toEqual([]);
    });

    test("reach a control plane that joins, unless they are one machine's", async () => {
      const { spec, files } = bundleOf(...(await started()), 7443);
      const joined = newDir();
      joined.create(spec);
      const asFiles = among(externalEtcd.slice(1));
      expect(lostIn(resolveLocalSpec(joined, joined.read(), {}))).toEqual(
        among([...notShared, ...asFiles]),
      );
      for (const key of asFiles) expect(files).toContainKey(specToValues(spec)[key] as string);
    });

    test("are restored from a backup", async () => {
      const [dir, cluster] = await started();
      // The objects of an external etcd come from the built-in one here.
      const [, ...parts] = await Array.fromAsync(
        readState(dir, { ...cluster, etcd: undefined }, { volumes: false, images: true, note }),
      );
      const state = (async function* () {
        yield* [headerOf(cluster, false), ...parts];
      })();
      await dir.purge();
      const restored = newDir();
      await writeState(decodeArchive(encodeArchive(state), "backup"), restored, { note });
      expect(lostIn(resolveLocalSpec(restored, restored.read(), {}))).toEqual(among(notRestored));
    });

    test("are cloned, unless two clusters cannot share them", async () => {
      const [[dir, cluster], clone] = [await started(), newDir()];
      if (cluster.etcd) clone.create(cloneSettings(cluster, undefined, note));
      else await cloneCluster(dir, cluster, clone, { note });
      expect(lostIn(resolveLocalSpec(clone, clone.read(), {}))).toEqual(among(notCloned));
    });
  },
);
