// Prints what installs the operator: bun manifests.ts | kubectl apply --server-side -f -
import { manifestsOf } from "kubun/client";
import { teamOperator } from "./teams.ts";

export const manifests = manifestsOf(teamOperator, { name: "teams", image: "teams:1" });
if (import.meta.main) console.log(JSON.stringify(manifests));
