/** @jsxImportSource preact */
// etcd's members, and the health of the API server and the cluster.

import { formatBytes } from "../../../platform/byte-size.ts";
import { type ApiError, request } from "../client/api.ts";
import { usePolled } from "../client/objects.ts";
import { callCluster } from "../client/rpc.ts";
import { Alert, Badge, Card, Table } from "../ui/parts.tsx";

type Health = Awaited<ReturnType<typeof callCluster<"Health">>>;

/** Milliseconds. */
const POLL_INTERVAL_MS = 10_000;
const MAX_ERRORS = 5;

/** Returns the failing /readyz checks. The server is ready if there are none. */
async function failedChecks(signal: AbortSignal): Promise<string[]> {
  try {
    await request("/readyz", { accept: "text/plain", signal });
    return [];
  } catch (error) {
    if (signal.aborted) throw error;
    // "[-]etcd failed: reason withheld"
    const { message } = error as ApiError;
    const failed = [...message.matchAll(/^\[-\](.*)$/gm)].map(([, check]) => check!);
    return failed.length > 0 ? failed : [message];
  }
}

export function ApiHealth() {
  const { value: failed } = usePolled(failedChecks, [], POLL_INTERVAL_MS);
  if (!failed) return null;
  return failed.length === 0 ? (
    <Badge of={{ label: "API server ready", tone: "good" }} />
  ) : (
    <span role="alert">API server not ready: {failed.join(", ")}</span>
  );
}

function ClusterErrors({ problems = [] }: Pick<Health, "problems">) {
  const errors = problems.filter(({ severity }) => severity === "error");
  return (
    <div class="notice">
      <strong class="bad">The cluster is not ready.</strong>
      {errors.slice(0, MAX_ERRORS).map(({ message }) => (
        <p key={message}>{message}</p>
      ))}
      <small>
        <code>kubun status</code> lists every problem with its remedy.
      </small>
    </div>
  );
}

/** Names each component once, because there may be thousands of nodes. */
function UnknownComponents({ components }: Pick<Health, "components">) {
  const unknown = (components?.items ?? []).filter(({ healthy }) => healthy === undefined);
  const names = Array.from(
    Map.groupBy(unknown, ({ name }) => name),
    ([name, rows]) => {
      if (rows.length > 1) return `${name} on ${rows.length} nodes`;
      return rows[0]!.node ? `${name} on ${rows[0]!.node}` : name;
    },
  );
  if (names.length === 0) return null;
  return <p class="notice">The console cannot see the health of: {names.join(", ")}.</p>;
}

/** The result of `kubun status`. Only kubun's API server reports it, and not to every user. */
export function ClusterHealth() {
  const { value } = usePolled((signal) => callCluster("Health", {}, signal), [], POLL_INTERVAL_MS);
  return (
    <>
      {value?.ready === false && <ClusterErrors problems={value.problems} />}
      <UnknownComponents components={value?.components} />
    </>
  );
}

const milliseconds = (value: number) => `${value.toFixed(value < 10 ? 1 : 0)} ms`;

export function StoreMembers() {
  const { value, problem } = usePolled(
    (signal) => callCluster("Store", {}, signal),
    [],
    POLL_INTERVAL_MS,
  );
  // Only kubun's clusters report this, and not every user may read it.
  if (!value && (!problem || problem.code < 500)) return null;
  const { members = [], readLatency = 0, size: bytes = 0n, version, errors = [] } = value ?? {};
  return (
    <Card
      title="etcd"
      aside={
        value && (
          <small>{`Version ${version}, ${formatBytes(Number(bytes))}, linearizable read in ${milliseconds(readLatency)}`}</small>
        )
      }
    >
      <Alert of={problem} />
      {errors.map((message) => (
        <Alert key={message} of={{ message }} />
      ))}
      <Table
        label="etcd members"
        empty={value && "The datastore is in the API server’s memory."}
        columns={["Member", "Role", "Latency", "Client URLs"]}
        rows={members.map(({ id, name, role, latency, problem: failure, urls = [] }) => [
          [name || "not started", " ", <small>{id}</small>],
          role,
          failure ? (
            <span class="bad">{failure}</span>
          ) : latency === undefined ? (
            "local"
          ) : (
            milliseconds(latency)
          ),
          urls.join(", ") || "in the API server’s process",
        ])}
      />
    </Card>
  );
}
