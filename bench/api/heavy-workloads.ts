// The workloads with large objects, whose every change goes to several watchers.
import { protobufSerializer } from "../../src/api/codec/protobuf.ts";
import type { Prepared } from "./connection.ts";
import {
  heavyConfigMap,
  heavyPod,
  ruleSet,
  ruleSetDefinition,
  runningStatus,
} from "./heavy-objects.ts";
import { APPLY, MANY, NAME, PROTOBUF, STRATEGIC, send, type Workload } from "./workloads.ts";

export interface HeavyGroup {
  /** The CRD that the workloads need. */
  definition?: object;
  /** Each workload uses the objects that earlier ones created. */
  workloads(namespace: string, isQuick: boolean): Workload[];
}

const MERGE = "application/merge-patch+json";

function podWorkloads(namespace: string, isQuick: boolean): Workload[] {
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const requests = isQuick ? 160 : 2000;
  const write = (what: string, request: Prepared): Workload => ({
    what,
    request: { ...request, accept: PROTOBUF },
    requests,
    inFlight: MANY,
    watched: { path, accept: PROTOBUF, watchers: 10, events: requests },
  });
  const patch = (subresource: string, object: object) =>
    send("PATCH", `${path}/${NAME}${subresource}`, object, STRATEGIC);
  const body = Buffer.from(protobufSerializer.encodeObject(heavyPod(NAME))).toString("latin1");
  const conditions = [{ type: "Ready", status: "False", reason: "ContainersNotReady" }];
  return [
    write("create a pod", { method: "POST", path, type: PROTOBUF, body, isBinary: true }),
    write("patch its first status", patch("/status", { status: runningStatus })),
    write("patch a label", patch("", { metadata: { labels: { release: "stable" } } })),
    write("patch a condition", patch("/status", { status: { conditions } })),
    {
      what: "list the pods in protobuf",
      request: { method: "GET", path, accept: PROTOBUF },
      requests: 10,
    },
  ];
}

function customWorkloads(namespace: string, isQuick: boolean): Workload[] {
  const sets = `/apis/example.com/v1/namespaces/${namespace}/rulesets`;
  const maps = `/api/v1/namespaces/${namespace}/configmaps`;
  const requests = isQuick ? 16 : 96;
  const write = (what: string, path: string, request: Prepared, events = requests): Workload => ({
    what,
    request,
    requests,
    inFlight: MANY,
    watched: { path, watchers: 3, events },
    ...(path === sets && { cpuAim: "≥ 20×" }),
  });
  const apply = (object: object) =>
    send("PATCH", `${sets}/${NAME}?fieldManager=bench`, object, APPLY);
  const changed = apply(ruleSet(NAME, "15m"));
  const status = { status: { observedGeneration: 2 } };
  const data = { "rule-0": "disabled" };
  return [
    write("create by apply", sets, apply(ruleSet(NAME))),
    write("apply with one change", sets, changed),
    write("apply unchanged", sets, changed, 0),
    write("patch the status", sets, send("PATCH", `${sets}/${NAME}/status`, status, MERGE)),
    write("create a ConfigMap", maps, send("POST", maps, heavyConfigMap(NAME))),
    write("patch a ConfigMap", maps, send("PATCH", `${maps}/${NAME}`, { data }, MERGE)),
  ];
}

export const heavyGroups: Readonly<Record<string, HeavyGroup>> = {
  "heavy pods": { workloads: podWorkloads },
  "heavy custom objects": { definition: ruleSetDefinition, workloads: customWorkloads },
};
