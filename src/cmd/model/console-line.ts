import { remedy } from "../../cluster/model/remedy.ts";
/** Where a cluster's web console is, as `up` and `status` print it. */
export const consoleLine = (server: string): string => `Web console: ${server}/console/ (${remedy("console")} opens it signed in)\n`;
