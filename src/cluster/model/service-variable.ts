import { envVarOf, ifReadable } from "../../platform/process-table.ts";
import type { ClusterFile } from "./cluster-file.ts";

/** The service's unit sets this for its main process. */
export const SERVICE_VARIABLE = "KUBUN_SERVICE";

/** Whether a system service runs the cluster. False if this user cannot tell. */
export const isService = ({ pid }: ClusterFile): boolean =>
  pid !== undefined && Boolean(ifReadable(() => envVarOf(pid, SERVICE_VARIABLE)));
