// Small mechanisms that exist once, and the patterns that give a second copy away.

interface Mechanism {
  pattern: RegExp;
  use: string;
  /** Paths below src/ that may match: the implementation, and variants that it cannot replace. */
  allowed: readonly string[];
}

const mechanisms: readonly Mechanism[] = [
  {
    pattern: /\.now\(\) [<>]=? deadline\b/,
    use: "pollUntil or retry of platform/time/wait.ts",
    allowed: [
      // These wait synchronously.
      "platform/linux/mount.ts",
      "platform/linux/netns.ts",
      // In these, the deadline changes what the loop does instead of ending it.
      "cluster/control-plane/machines/store-member.ts",
      "cluster/kubeconfig/shared-file.ts",
      "cluster/main-process.ts",
      "kubelet/config/pod-certificates.ts",
    ],
  },
  {
    pattern: /\.keys\(\)\.next\(\)/,
    use: "LruCache of platform/lru-cache.ts",
    // The flow log is read in order, and counts its evictions.
    allowed: ["platform/lru-cache.ts", "calico/flow-logs/log.ts"],
  },
  {
    pattern: /Math\.min\(.*\* 2 \*\* /,
    use: "Backoff of platform/time/backoff.ts",
    // RFC 4271, and upstream's Job controller and scheduler, specify these.
    allowed: ["calico/bgp/session/backoff.ts", "controllers/job/backoff.ts", "scheduler/queue.ts"],
  },
  {
    pattern: /\btryLock\(/,
    use: "platform/file-lock.ts",
    // etcd's lock is also taken in shared mode, and records its holder.
    allowed: ["platform/", "store/wal/lock.ts"],
  },
  {
    pattern: /^import (?!type ).* from "node:child_process"/,
    use: "run or runSync of platform/process.ts",
    // These start long-lived processes, stream their output, or hand them the terminal.
    allowed: [
      "cluster/images/builders/program.ts",
      "cluster/main-process.ts",
      "cluster/processes/",
      "cluster/rootless/",
      "cluster/temporary/keeper-client.ts",
      "cmd/console.ts",
      "cmd/hosts/exec.ts",
      "kubelet/server/log-query.ts",
      "library/child-connection.ts",
    ],
  },
  {
    pattern: /node\\+d\*/,
    use: "the table of cluster/model/layout.ts",
    // The API server recognizes the paths of local volumes, and cannot import cluster/.
    allowed: ["cluster/model/layout.ts", "api/rules/local-volumes.ts"],
  },
  {
    pattern: /(?:[<>]=?|[=!]==) "1\.[3-9]\d"|atLeast\("1\./,
    use: "gates.has with a row of api/features/changes.ts",
    // The format of the data directory is not behavior of the API.
    allowed: ["api/features/", "cluster/model/upgrade.ts"],
  },
];

/** Returns a message for each line that copies a mechanism. `path` is relative to src/. */
export function findCopies(path: string, source: string): string[] {
  return mechanisms
    .filter(({ allowed }) => !allowed.some((prefix) => path.startsWith(prefix)))
    .flatMap(({ pattern, use }) =>
      source.split("\n").flatMap((line, i) => (pattern.test(line) ? [`src/${path}:${i + 1}: use ${use}`] : [])),
    );
}
