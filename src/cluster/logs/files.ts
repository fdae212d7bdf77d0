// The log files of a cluster's processes, relative to its data directory.
import { MAIN_LOG } from "../processes/launch.ts";

export const nodeLogFile = (index: number): string =>
  index === 0 ? MAIN_LOG : `log/node${index + 1}.log`;

export const replicaLogFile = (index: number): string => `log/control-plane${index + 1}.log`;
