// A healthy application for the console's tests, and a record of what the console says about it.
import type { BrowserPage } from "../../../src/testing/browser.ts";
import { run } from "./cluster.ts";
import { BOX } from "./images.ts";

/**
 * A Deployment, a Service and an Ingress for NAME.localhost. The server needs two seconds to listen,
 * and a held one also waits for the file /tmp/go. It ignores SIGTERM, so it ends with code 137.
 */
export const slowApp = (
  name: string,
  { isProbed = true, isHeld = false, namespace = "default" } = {},
): string => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}, namespace: ${namespace}}
spec:
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: server
          image: ${BOX}
          command:
            - sh
            - -c
            - |
              echo ok >/tmp/index.html
              sleep 2
              until [ -z "$HOLD" -o -e /tmp/go ]; do sleep 0.2; done
              busybox httpd -f -p 8080 -h /tmp
          env: [{name: HOLD, value: "${isHeld ? "1" : ""}"}]
          readinessProbe: ${isProbed ? "{httpGet: {port: 8080}, periodSeconds: 1}" : "null"}
---
apiVersion: v1
kind: Service
metadata: {name: ${name}, namespace: ${namespace}}
spec: {selector: {app: ${name}}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ${name}, namespace: ${namespace}}
spec:
  rules:
    - host: ${name}.localhost
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: ${name}, port: {number: 80}}}}]}
`;

/** The status with which the Ingress on this port responds, or 0 if it does not. */
export async function statusOf(name: string, port: number): Promise<number> {
  const flags = ["-s", "--noproxy", "*", "-m5", "-o/dev/null", "-w%{http_code}"];
  const target = [`-HHost:${name}.localhost`, `http://127.0.0.1:${port}/`];
  return Number((await run(["curl", ...flags, ...target])).stdout);
}

/** Starts to record. The result returns every failure and red badge that the page has had since. */
export async function recordMarks(page: BrowserPage): Promise<() => Promise<string[]>> {
  await page.evaluate(`{
    const seen = window.marks = new Set();
    const record = () => document.querySelectorAll(".sentence.bad, .drawing .badge.bad, .explained .badge.bad")
      .forEach((each) => seen.add(each.textContent));
    new MutationObserver(record)
      .observe(document.body, { subtree: true, childList: true, characterData: true, attributes: true });
    record();
  }`);
  return () => page.evaluate("[...window.marks]");
}
