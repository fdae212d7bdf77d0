// Deletes the cluster that main.mjs started. On a persistent runner it would outlive the job.
import { existsSync } from "node:fs";
import { fail, input, run } from "./runner.mjs";

const { command, data, cleanups = [] } = JSON.parse(process.env.STATE_cluster || "{}");
if (data && existsSync(data) && !run([...command, "down", "--purge", `--data-dir=${data}`]))
  fail("Failed to delete the cluster");
const failed = cleanups.filter((cleanup) => !run(cleanup));
if (failed.length > 0 && input("ignore_failed_clean") !== "true")
  fail(`Failed to run ${failed[0].join(" ")}`);
