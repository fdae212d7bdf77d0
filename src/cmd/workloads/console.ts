// `kubun console`: opens the web console, signed in with the permissions of a kubeconfig.

// biome-ignore lint/style/noRestrictedImports: the browser outlives this process
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { currentContext } from "../../cluster/credentials/kubeconfig/user-config.ts";
import { sudoUser } from "../../cluster/model/owner.ts";
import { browserCommand } from "../../console/local/browser.ts";
import { type LocalConsole, startLocalConsole } from "../../console/local/server.ts";
import { CODE_LIFETIME } from "../../console/local/sessions.ts";
import { CLUSTER_INFO_PATH, type ClusterInfo } from "../../console/protocol.ts";
import { isForeground } from "../../platform/process-table.ts";
import { which } from "../../platform/runtime/which.ts";
import { isLinux } from "../../platform/system.ts";
import { apiConfig } from "../model/api-config.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { bool, command, integer, text, UsageError } from "../model/flags.ts";

/** Milliseconds. */
const CONNECT_TIMEOUT = 10_000;

async function checkConnection(config: RestConfig): Promise<void> {
  const api = new HttpTransport(config, { timeout: CONNECT_TIMEOUT });
  try {
    await api.raw("/api");
  } catch (error) {
    throw new Error(`cannot use the API server at ${config.server}: ${(error as Error).message}`, {
      cause: error,
    });
  } finally {
    api.close();
  }
}

/**
 * If a cluster does not report its name, such as one that is not kubun's, the name of its
 * kubeconfig context is used.
 */
async function fetchClusterInfo(config: RestConfig, kubeconfig: string): Promise<ClusterInfo> {
  const api = new HttpTransport(config, { timeout: CONNECT_TIMEOUT });
  const facts = await api
    .raw(CLUSTER_INFO_PATH)
    .then((body) => body as ClusterInfo)
    .catch((): ClusterInfo => ({}))
    .finally(() => api.close());
  const context = await currentContext(kubeconfig ? [kubeconfig] : undefined);
  return {
    ...facts,
    namespace: config.namespace,
    name:
      facts.name ??
      (context?.server === config.server ? context.name : new URL(config.server).host),
  };
}

/** Returns whether there is a browser to open. */
function openBrowser(local: LocalConsole): boolean {
  // Other users can see the sign-in link in the browser's command line, so the link is restricted
  // to one UID. Only on Linux can the server look up the UID of a local connection.
  if (!isLinux) return false;
  const sudoUid = sudoUser()?.uid;
  const [program, ...args] =
    browserCommand(process.env, (name) => which(name) !== undefined, sudoUid) ?? [];
  if (!program) return false;
  const reportFailure = (why: string) =>
    process.stderr.write(`Failed to open a browser (${why}); use the link above.\n`);
  // Detached, so that Ctrl-C does not close the browser.
  spawn(program, [...args, local.signInUrl(sudoUid ?? process.getuid!())], {
    stdio: "ignore",
    detached: true,
  })
    .on("error", (error) => reportFailure(error.message))
    .on("exit", (code) => code && reportFailure(`${program} exited with code ${code}`))
    .unref();
  return true;
}

export default command({
  name: "console",
  flags: {
    ...clusterFlags,
    kubeconfig: text(
      "FILE",
      "",
      "kubeconfig whose cluster and permissions the console uses (default: that of the running cluster, else $KUBECONFIG or ~/.kube/config)",
    ),
    port: integer(
      "N",
      0,
      "port on 127.0.0.1 to serve the console on; 0 picks a free one",
      [0, 65535],
    ),
    browser: bool(true, "open a browser; with false, only print the sign-in link"),
  },
  examples: [
    ["kubun console --name dev", "Open the console of the cluster dev"],
    [
      "kubun console --port 8080 --browser=false",
      "Print a sign-in link, to use through 'ssh -L 8080:127.0.0.1:8080'",
    ],
  ],
  async run(values) {
    const config = await apiConfig(values.kubeconfig, values);
    await checkConnection(config);
    const facts = () => fetchClusterInfo(config, values.kubeconfig);
    await using local = await startLocalConsole(config, { port: values.port, facts }).catch(
      (error: NodeJS.ErrnoException) => {
        throw error.code
          ? new UsageError(
              `cannot listen on 127.0.0.1:${values.port} (${error.code}); choose another --port`,
            )
          : error;
      },
    );
    const stopped = new Promise((resolve) => process.on("SIGINT", resolve).on("SIGTERM", resolve));
    const printLink = () =>
      process.stdout.write(
        `Sign-in link (works once, for ${CODE_LIFETIME / 60_000} minutes):\n\n  ${local.signInUrl()}\n\n`,
      );
    process.stdout.write(
      `Serving the console of the cluster ${(await facts()).name} (API server: ${config.server}).\n`,
    );
    printLink();
    if (values.browser && openBrowser(local)) process.stdout.write("Opening your browser.\n");
    // A background job that reads from its terminal is suspended (SIGTTIN), so offer new links on
    // Enter only in the foreground.
    const isInteractive = process.stdin.isTTY && isForeground();
    if (isInteractive) createInterface({ input: process.stdin }).on("line", printLink);
    process.stdout.write(
      `Press ${isInteractive ? "Enter for a new link, or " : ""}Ctrl-C to stop.\n`,
    );
    await stopped;
  },
});
