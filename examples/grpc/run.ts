// `bun run.ts POD COMMAND ...` runs a command in a pod of the namespace default, as kubectl exec
// does, over gRPC.
import { connectServices, RpcError } from "kubun/grpc";

const [pod = "", ...command] = process.argv.slice(2);
using cluster = await connectServices();

try {
  for await (const { response } of cluster.pods.run({
    command: { namespace: "default", pod, command },
  })) {
    if (response.case === "exitCode") process.exitCode = response.value;
    else if (response.case === "stdout") process.stdout.write(response.value);
    else if (response.case === "stderr") process.stderr.write(response.value);
  }
} catch (error) {
  if (!(error instanceof RpcError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
