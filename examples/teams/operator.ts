// The program that the operator's pod runs.
import { Client, operate } from "kubun/client";
import { teamOperator } from "./teams.ts";

const end = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => end.abort());

using client = await Client.connect("teams");
await operate(client, teamOperator, end.signal);
