// Initializer types for the CRI's sandbox and container configs.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  ContainerConfigSchema,
  MountSchema,
  PodSandboxConfigSchema,
} from "../../rpc/gen/cri/runtime_pb.ts";

export type SandboxConfig = MessageInitShape<typeof PodSandboxConfigSchema>;
export type ContainerConfig = MessageInitShape<typeof ContainerConfigSchema>;
export type MountConfig = MessageInitShape<typeof MountSchema>;
