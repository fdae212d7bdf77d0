/** The `provisioner` of the default StorageClass. */
export { LOCAL_PROVISIONER as PROVISIONER } from "../api/rules/local-volumes.ts";
