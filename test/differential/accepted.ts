// All accepted differences, for the table in the docs.

import { apiDifferences } from "./api/accepted.ts";
import { controllerDifferences, schedulerDifferences } from "./controllers/accepted.ts";
import { kubeletDifferences } from "./kubelet/accepted.ts";
import { metricDifferences } from "./monitoring/accepted.ts";
import { proxyDifferences } from "./proxy/accepted.ts";
import type { Row } from "./row.ts";

const areas: Readonly<Record<string, readonly Row[]>> = {
  "API server": apiDifferences,
  Controllers: controllerDifferences,
  Scheduler: schedulerDifferences,
  Kubelet: kubeletDifferences,
  Monitoring: metricDifferences,
  "Ingress proxy, beside nginx and Traefik": proxyDifferences,
};

export const acceptedDifferences: readonly (Row & { area: string })[] = Object.entries(
  areas,
).flatMap(([area, rows]) => rows.map((row) => ({ area, ...row })));
