// The simulation's options.
import { duration, integer, list, text } from "../api/options/option.ts";

export const simulationOptions = {
  simulatedNodes: integer(
    "N",
    0,
    "number of nodes to create, named simulated-0 and up; surplus ones are deleted",
    [0, 100_000],
  ),
  nodeCapacity: {
    ...text(
      "LIST",
      "cpu=32,memory=256Gi,ephemeral-storage=1Ti,pods=110",
      "capacity of each created node",
    ),
    parse(value: string) {
      for (const part of value.split(","))
        if (!/^[^=]+=[^=]+$/.test(part))
          throw new Error('must be a list such as "cpu=32,memory=256Gi"');
      return value;
    },
  },
  nodeZones: integer(
    "N",
    3,
    "number of zones that created nodes are spread across; 0 for none",
    [0, 1000],
  ),
  nodeTaints: list("KEY=VALUE:EFFECT,...", [], "taints of created nodes"),
  nodeLeaseDuration: duration(40_000, "duration of each simulated node's Lease"),
};
