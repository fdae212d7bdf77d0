// The code in which a bug loses data, lets someone in, or kills or misreports a healthy pod. All of
// its mutants run each night.
import { sourceOf } from "./run.ts";

/** The share of an area's mutants with an effect that its tests must notice. */
export const FLOOR = 0.95;

export interface Area {
  files: readonly string[];
  /** Prefixes of the paths of the quick tests that run against its mutants. */
  tests: readonly string[];
}

export const areas: Readonly<Record<string, Area>> = {
  auth: {
    files: [
      "src/apiserver/auth/authenticator.ts",
      "src/apiserver/auth/covers.ts",
      "src/apiserver/auth/escalation.ts",
      "src/apiserver/auth/impersonation.ts",
      "src/apiserver/auth/modes.ts",
      "src/apiserver/auth/node.ts",
      "src/apiserver/auth/rbac.ts",
      "src/apiserver/auth/service-account-tokens.ts",
      "src/apiserver/auth/tokens/bootstrap.ts",
      "src/apiserver/auth/tokens/id-token.ts",
      "src/apiserver/auth/webhooks/webhook.ts",
      "src/apiserver/filters/authentication.ts",
    ],
    tests: [
      "src/apiserver/auth/",
      "src/apiserver/filters/auth",
      "src/apiserver/filters/impersonation",
    ],
  },
  authorization: {
    files: [
      "src/api/rules/node-labels.ts",
      "src/api/rules/pod-references.ts",
      "src/apiserver/admission/node-restriction/mod.ts",
      "src/apiserver/admission/node-restriction/nodes.ts",
      "src/apiserver/admission/node-restriction/pod-certificates.ts",
      "src/apiserver/admission/node-restriction/pods.ts",
      "src/apiserver/admission/node-restriction/rule.ts",
      "src/apiserver/admission/node-restriction/tokens.ts",
      "src/apiserver/admission/node-restriction/volumes.ts",
      "src/apiserver/auth/grants.ts",
      "src/apiserver/auth/node-identity.ts",
      "src/apiserver/auth/node-revocation.ts",
      "src/apiserver/auth/webhooks/conditions.ts",
      "src/apiserver/auth/webhooks/spec.ts",
      "src/apiserver/filters/authorization.ts",
      "src/apiserver/filters/impersonation.ts",
      "src/apiserver/model/selection.ts",
    ],
    tests: [
      "src/api/rules/node-labels",
      "src/api/rules/pod-references",
      "src/apiserver/admission/node-restriction/rules",
      "src/apiserver/auth/grants",
      "src/apiserver/auth/node-revocation",
      "src/apiserver/auth/webhooks/conditions",
      "src/apiserver/auth/webhooks/spec",
      "src/apiserver/filters/authorization",
      "src/apiserver/filters/impersonation",
      "src/apiserver/model/selection",
    ],
  },
  selectors: {
    files: [
      "src/api/rules/calico-selector-text.ts",
      "src/api/rules/calico-selector.ts",
      "src/api/rules/label-matcher.ts",
      "src/api/rules/node-affinity.ts",
      "src/api/rules/selectors.ts",
      "src/apiserver/registry/select.ts",
    ],
    tests: [
      "src/api/rules/calico-selector",
      "src/api/rules/label-matcher",
      "src/api/rules/node-affinity",
      "src/api/rules/selectors",
      "src/apiserver/registry/select",
    ],
  },
  storage: {
    files: [
      "src/apiserver/registry/delete.ts",
      "src/apiserver/storage/cacher.ts",
      "src/apiserver/storage/consistent-read.ts",
      "src/apiserver/storage/storage.ts",
      "src/apiserver/storage/watch-cache.ts",
    ],
    tests: ["src/apiserver/storage/", "src/apiserver/registry/"],
  },
  log: {
    files: [
      "src/store/snapshot/file.ts",
      "src/store/snapshot/snapshots.ts",
      "src/store/wal/format.ts",
      "src/store/wal/read.ts",
      "src/store/wal/scan.ts",
      "src/store/wal/wal.ts",
    ],
    tests: ["src/store/wal/", "src/store/snapshot/"],
  },
  garbage: {
    files: [
      "src/controllers/garbagecollector/controller.ts",
      "src/controllers/garbagecollector/decision.ts",
      "src/controllers/garbagecollector/graph.ts",
    ],
    tests: ["src/controllers/garbage"],
  },
  volumes: {
    files: [
      "src/controllers/persistentvolume/volume.ts",
      "src/controllers/statefulset/claims.ts",
      "src/controllers/storageprotection/core.ts",
      "src/provisioner/core.ts",
      "src/provisioner/mod.ts",
    ],
    tests: [
      "src/controllers/persistentvolume/",
      "src/controllers/statefulset/",
      "src/controllers/storageprotection/",
      "src/provisioner/",
    ],
  },
  policies: {
    files: [
      "src/calico/felix/convert/calico.ts",
      "src/calico/felix/convert/cluster-policy.ts",
      "src/calico/felix/convert/kubernetes.ts",
      "src/calico/kubernetes/policies.ts",
    ],
    tests: [
      "src/calico/felix/convert/",
      "src/calico/felix/graph/",
      "src/calico/felix/rules/",
      "src/calico/kube-controllers/",
      "src/calico/kubernetes/",
    ],
  },
  raft: {
    files: [
      "src/store/raft/candidate.ts",
      "src/store/raft/election.ts",
      "src/store/raft/follower.ts",
      "src/store/raft/leader.ts",
      "src/store/raft/log.ts",
      "src/store/raft/quorum.ts",
      "src/store/raft/reads.ts",
      "src/store/member/changer.ts",
    ],
    tests: ["src/store/raft/", "src/store/member/changer"],
  },
  mvcc: {
    files: [
      "src/store/mvcc/keyspace.ts",
      "src/store/mvcc/mvcc.ts",
      "src/store/mvcc/txn.ts",
      "src/store/mvcc/watch.ts",
    ],
    tests: ["src/store/mvcc/"],
  },
  backups: {
    files: [
      "src/backup/archive.ts",
      "src/backup/encryption.ts",
      "src/backup/from-snapshot.ts",
      "src/backup/names.ts",
      "src/backup/read-state.ts",
      "src/backup/write-state.ts",
    ],
    tests: ["src/backup/"],
  },
  record: {
    files: [
      "src/cluster/model/cluster-file.ts",
      "src/cluster/model/data-dir.ts",
      "src/cluster/model/next-step.ts",
      "src/cluster/model/transitions.ts",
      "src/cluster/purge.ts",
    ],
    tests: ["src/cluster/deletion", "src/cluster/model/"],
  },
  encryption: {
    files: [
      "src/apiserver/encryption/ciphers.ts",
      "src/apiserver/encryption/envelope.ts",
      "src/apiserver/encryption/providers.ts",
      "src/apiserver/encryption/store.ts",
    ],
    tests: ["src/apiserver/encryption/"],
  },
  probes: {
    files: [
      "src/kubelet/probes/counter.ts",
      "src/kubelet/probes/manager.ts",
      "src/kubelet/probes/schedule.ts",
    ],
    tests: ["src/kubelet/probes/"],
  },
  status: {
    files: ["src/kubelet/pod/status-manager.ts", "src/pod/status-patch.ts", "src/pod/status.ts"],
    tests: ["src/kubelet/pod/status-manager", "src/pod/"],
  },
  admission: {
    files: [
      "src/apiserver/admission/chain.ts",
      "src/apiserver/admission/model/matching.ts",
      "src/apiserver/admission/namespace-lifecycle.ts",
      "src/apiserver/admission/pod-security/baseline.ts",
      "src/apiserver/admission/pod-security/checks.ts",
      "src/apiserver/admission/pod-security/mod.ts",
      "src/apiserver/admission/pod-security/restricted.ts",
      "src/apiserver/admission/pod-security/standards.ts",
      "src/apiserver/admission/policies/bound.ts",
      "src/apiserver/admission/policies/evaluate.ts",
      "src/apiserver/admission/policies/mod.ts",
      "src/apiserver/admission/policies/params.ts",
      "src/apiserver/admission/quota/charge.ts",
      "src/apiserver/admission/quota/mod.ts",
      "src/apiserver/admission/service-account.ts",
      "src/apiserver/admission/webhooks/hooks.ts",
      "src/apiserver/admission/webhooks/mod.ts",
      "src/apiserver/admission/webhooks/response.ts",
      "src/apiserver/admission/webhooks/validate.ts",
    ],
    // The others start a server, which makes a mutant cost ten times as much.
    tests: [
      "src/apiserver/admission/chain",
      "src/apiserver/admission/model/matching",
      "src/apiserver/admission/namespace-lifecycle",
      "src/apiserver/admission/pod-security/checks",
      "src/apiserver/admission/pod-security/mod",
      "src/apiserver/admission/policies/evaluate",
      "src/apiserver/admission/quota/mod",
      "src/apiserver/admission/service-account-phases",
      "src/apiserver/admission/webhooks/mod",
      "src/apiserver/admission/webhooks/response",
    ],
  },
  pruning: {
    files: [
      "src/backup/location.ts",
      "src/backup/named-file.ts",
      "src/backup/prune.ts",
      "src/backup/retention.ts",
    ],
    tests: ["src/backup/location", "src/backup/named-file", "src/backup/prune"],
  },
  parts: {
    files: ["src/api/codec/part-json.ts", "src/api/known-parts.ts"],
    tests: ["src/api/codec/part-json", "src/api/known-parts", "src/api/structural/known-rules"],
  },
  mounts: {
    files: ["src/kubelet/volumes/manager.ts"],
    tests: ["src/kubelet/volumes/manager"],
  },
  lock: {
    files: [
      "src/cmd/model/cluster-lock.ts",
      "src/cmd/model/lock-wait.ts",
      "src/platform/file-lock.ts",
    ],
    tests: ["src/cmd/model/cluster-lock", "src/cmd/model/lock-wait", "src/platform/file-lock"],
  },
  migrations: {
    files: [
      "src/migrations/apiserver/10-autoscalers.ts",
      "src/migrations/apiserver/10-calico-policy-types.ts",
      "src/migrations/apiserver/10-damaged-json.ts",
      "src/migrations/apiserver/10-default-objects.ts",
      "src/migrations/apiserver/10-missing-defaults.ts",
      "src/migrations/apiserver/10-rebound-default-groups.ts",
      "src/migrations/apiserver/10-reclaim-finalizers.ts",
      "src/migrations/apiserver/10-user-facing-roles.ts",
      "src/migrations/apiserver/11-corefile.ts",
      "src/migrations/apiserver/mod.ts",
      "src/migrations/apiserver/stored-objects.ts",
      "src/migrations/cluster/10-api-server-port.ts",
      "src/migrations/cluster/10-early-kind.ts",
      "src/migrations/cluster/10-pod-security-exemptions.ts",
      "src/migrations/cluster/10-private-keys.ts",
      "src/migrations/cluster/10-safer-defaults.ts",
      "src/migrations/cluster/10-saved-flags.ts",
      "src/migrations/cluster/10-unenforced-policies.ts",
      "src/migrations/cluster/10-unfinished-work.ts",
      "src/migrations/cluster/11-certificate-hosts.ts",
      "src/migrations/cluster/11-hard-link-cache.ts",
      "src/migrations/cluster/11-kubernetes-version.ts",
      "src/migrations/cluster/11-registry-tags.ts",
      "src/migrations/cluster/files.ts",
      "src/migrations/cluster/mod.ts",
      "src/migrations/cluster/running.ts",
      "src/migrations/format.ts",
      "src/migrations/kind/10-admission-exemption.ts",
      "src/migrations/kind/10-loopback-metrics.ts",
      "src/migrations/kind/10-metrics-placeholders.ts",
      "src/migrations/kind/10-metrics-relay.ts",
      "src/migrations/kind/10-system-pods.ts",
      "src/migrations/runtime/10-hard-linked-layers.ts",
    ],
    // The API server's other tests start one, which makes a mutant cost four times as much.
    tests: [
      "src/migrations/apiserver/1",
      "src/migrations/apiserver/mod",
      "src/migrations/apiserver/st",
      "src/migrations/cluster/",
      "src/migrations/kind/",
      "src/migrations/runtime/",
    ],
  },
  http: {
    files: [
      "src/platform/http/bun-socket.ts",
      "src/platform/http/client.ts",
      "src/platform/http/dial-queue.ts",
      "src/platform/http/dial.ts",
      "src/platform/http/external.ts",
      "src/platform/http/redirects.ts",
      "src/platform/http/route.ts",
      "src/platform/http/socket-engine.ts",
    ],
    tests: [
      "src/platform/http/bun-socket",
      "src/platform/http/client",
      "src/platform/http/dial",
      "src/platform/http/external",
      "src/platform/http/redirects",
      "src/platform/http/route",
      "src/platform/http/socket-engine",
    ],
  },
  firewall: {
    files: [
      "src/cluster/node/guard-state.ts",
      "src/network/guard/nftables.ts",
      "src/network/model/fuse.ts",
      "src/network/model/links.ts",
      "src/network/model/model.ts",
      "src/network/model/openings.ts",
      "src/network/model/rules.ts",
    ],
    tests: ["src/cluster/node/guard-state", "src/network/guard/nftables", "src/network/model/"],
  },
  access: {
    files: [
      "src/api/rules/redact.ts",
      "src/apiserver/grpc/proxy-guard.ts",
      "src/cluster/lifecycle/change-owner.ts",
      "src/components/serving/request-header-flags.ts",
      "src/gateway/core/closed-hosts.ts",
      "src/platform/socket-owner.ts",
    ],
    tests: [
      "src/api/rules/redact",
      "src/apiserver/grpc/proxy-guard",
      "src/cluster/lifecycle/change-owner",
      "src/components/serving/request-header-flags",
      "src/gateway/core/closed-hosts",
      "src/platform/socket-owner-tables",
    ],
  },
};

/**
 * The area's mutants that no correct test can notice, each as `FILE NAME`. In its list, a file's
 * path is followed by indented names, and a comment before each group gives the reason.
 */
export function withoutEffect(area: string): Set<string> {
  const ids = new Set<string>();
  let file = "";
  for (const line of sourceOf(`scripts/mutation/no-effect/${area}.txt`).split("\n")) {
    // A name can begin with a #, but then no space follows.
    if (/^\s*(# |$)/.test(line)) continue;
    if (line.startsWith(" ")) ids.add(`${file} ${line.trim()}`);
    else file = line;
  }
  return ids;
}
