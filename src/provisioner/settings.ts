/** What the StorageClass of these volumes names. */
export { LOCAL_PROVISIONER as PROVISIONER } from "../api/rules/local-volumes.ts";
