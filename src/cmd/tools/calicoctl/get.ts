// `kubun calicoctl get KIND [NAME…]`
import type { KubeObject } from "../../../api/object.ts";
import { kindNamed, rowsOf } from "../../../calico/ctl/kinds.ts";
import { resource } from "../../../client/resources.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { bool, choice, command, UsageError } from "../../model/flags.ts";
import { clusterFlags, openDatastore, targetOf } from "./common.ts";

const exported = (metadata: KubeObject["metadata"]): object =>
  Object.fromEntries(
    Object.entries(metadata).filter(([field]) =>
      ["name", "namespace", "labels", "annotations"].includes(field),
    ),
  );

export default command({
  name: "calicoctl get",
  examples: [
    ["kubun calicoctl get ippools -o wide", "List the IP pools"],
    [
      "kubun calicoctl get networkpolicies --all-namespaces",
      "List Calico network policies in all namespaces",
    ],
  ],
  usage: "KIND [NAME]...",
  maxArguments: 100,
  flags: {
    ...clusterFlags,
    "all-namespaces": { ...bool(false, "list resources in all namespaces"), short: "A" },
    export: bool(
      false,
      "leave out the metadata that the datastore sets, so that the output can be applied",
    ),
    output: { ...choice(["ps", "wide", "yaml", "json"], "ps", "output format"), short: "o" },
  },
  async run(o, [kindName, ...names]) {
    if (kindName === undefined)
      throw new UsageError("calicoctl get needs a kind: calicoctl get ippools");
    const kind = kindNamed(kindName);
    await using datastore = await openDatastore(o);
    const { api } = datastore;
    const isClusterWide = !kind.collection.namespaced || o["all-namespaces"];
    const found: readonly KubeObject[] =
      names.length > 0
        ? await Promise.all(
            names.map((name) => api.get<KubeObject>(targetOf(kind, name, o.namespace))),
          )
        : (await resource(api, kind.collection, isClusterWide ? undefined : o.namespace).list())
            .items;
    const items = found.map((object) => ({
      ...object,
      metadata: o.export ? exported(object.metadata) : object.metadata,
      apiVersion: `${kind.collection.group}/${kind.collection.version}`,
      kind: kind.collection.kind,
    }));
    const document =
      names.length === 1
        ? items[0]
        : { apiVersion: "projectcalico.org/v3", kind: `${kind.collection.kind}List`, items };
    if (o.output === "json") process.stdout.write(`${JSON.stringify(document, null, 2)}\n`);
    else if (o.output === "yaml")
      process.stdout.write((await import("../../../api/codec/yaml.ts")).encodeYaml(document));
    else process.stdout.write(`${formatColumns(rowsOf(kind, found, o.output === "wide"))}\n`);
    return 0;
  },
});
