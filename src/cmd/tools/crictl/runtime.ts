// crictl's commands for the runtime itself.
import { toJson } from "@bufbuild/protobuf";
import { RuntimeStatusSchema, StatusResponseSchema } from "../../../rpc/gen/cri/runtime_pb.ts";
import { printLine } from "../../model/stand-in.ts";
import { jsonOf, printStatuses, statusFlags, withInfo } from "./output.ts";
import { subcommand } from "./subcommand.ts";

const info = subcommand({
  names: ["info"],
  flags: statusFlags,
  async run(flags, _, connect) {
    const cri = await connect();
    const response = await cri.runtime.status({ verbose: !flags.quiet });
    // crictl prints the features and the handlers with the fields' names in the .proto file.
    const rest = toJson(StatusResponseSchema, response, { useProtoFieldName: true }) as {
      features?: never;
      runtime_handlers?: never;
    };
    const status = withInfo(jsonOf(RuntimeStatusSchema, response.status!), response.info);
    if (rest.features) status.features = rest.features;
    if (rest.runtime_handlers) status.runtimeHandlers = rest.runtime_handlers;
    printStatuses([status], flags);
  },
});

const version = subcommand({
  names: ["version"],
  flags: {},
  async run(_flags, _args, connect) {
    const cri = await connect();
    const response = await cri.runtime.version({});
    printLine(`Version:  ${response.version}`);
    printLine(`RuntimeName:  ${response.runtimeName}`);
    printLine(`RuntimeVersion:  ${response.runtimeVersion}`);
    printLine(`RuntimeApiVersion:  ${response.runtimeApiVersion}`);
  },
});

export const runtimeCommands = [info, version];
