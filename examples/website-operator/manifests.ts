// Prints what installs the operator: bun manifests.ts | kubectl apply --server-side -f -
import { manifestsOf } from "kubun/client";
import { websiteOperator } from "./websites.ts";

export const manifests = manifestsOf(websiteOperator, {
  name: "website-operator",
  image: "website-operator:1",
  // What the websites themselves run on: any image whose entrypoint is Bun.
  env: { SERVER_IMAGE: "kubun.dev/bun" },
});
if (import.meta.main) console.log(JSON.stringify(manifests));
