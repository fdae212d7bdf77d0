// `import { DRAPlugin } from "kubun/devices"`: what a driver for dynamic resource allocation needs
// to serve the kubelet. It runs on Bun. These exports are public API.
export * from "../rpc/gen/kubelet/dra_pb.ts";
export * from "../rpc/gen/kubelet/registration_pb.ts";
export {
  createRpcServer,
  type RpcListener,
  type RpcServer,
  type RpcServerOptions,
  service,
} from "../rpc/server.ts";
