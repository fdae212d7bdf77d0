import { accounts, bootstrapTokens, legacyTokens } from "./accounts.ts";
import { autoscaler } from "./autoscaler.ts";
import { certificates } from "./certificates.ts";
import { jobs } from "./jobs.ts";
import { namespaces } from "./namespaces.ts";
import {
  fullNodeRange,
  nodeAddresses,
  nodeLifecycle,
  podCollection,
  unhealthyZone,
} from "./nodes.ts";
import { schedules } from "./schedules.ts";
import { services } from "./services.ts";
import type { Suite } from "./suite.ts";
import { volumes } from "./volumes.ts";
import { workloads } from "./workloads.ts";

/** The longest come first. */
export const suites: readonly Suite[] = [
  volumes,
  nodeLifecycle,
  workloads,
  podCollection,
  nodeAddresses,
  services,
  jobs,
  autoscaler,
  namespaces,
  unhealthyZone,
  certificates,
  accounts,
  schedules,
  fullNodeRange,
  legacyTokens,
  bootstrapTokens,
];

/** The controllers in a suite of which no write can fail, and why. */
export const withoutWrites: Readonly<Record<string, string>> = {
  "persistentvolume-expander-controller": "For CSI volumes, it only records an Event.",
};

const OFF = "Its feature gate is off by default in upstream's program.";

/** The controllers that upstream lists as on by default and kubun has, but no suite runs. */
export const notCompared: Readonly<Record<string, string>> = {
  "certificatesigningrequest-cleaner-controller":
    "Upstream's first pass comes before its cache is filled, and the second an hour later.",
  "service-lb-controller": "Upstream's needs a cloud provider, and does not start without one.",
  "device-taint-eviction-controller": `${OFF} The generated scenarios run it where it is on.`,
  "kube-apiserver-serving-clustertrustbundle-publisher-controller": OFF,
  "podcertificaterequest-cleaner-controller": OFF,
  "podgroup-protection-controller": OFF,
  "storage-version-migrator-controller": OFF,
};
