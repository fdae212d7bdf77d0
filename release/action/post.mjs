// Deletes the cluster that main.mjs started. On a persistent runner it would outlive the job.
import { existsSync } from "node:fs";
import { fail, run } from "./runner.mjs";

const { command, data } = JSON.parse(process.env.STATE_cluster || "{}");
if (data && existsSync(data) && !run([...command, "down", "--purge", `--data-dir=${data}`])) fail("Failed to delete the cluster");
