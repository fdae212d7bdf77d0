import { expect, test } from "bun:test";
import { releaseOf } from "../api/version.ts";
import { HttpTransport } from "./http.ts";
import { pods, resource } from "./resources.ts";
import { ServiceAccountTransports } from "./service-account.ts";

test.each(["1.33", "1.37"] as const)(
  "a controller's User-Agent names its own version, %s, and its service account",
  async (version) => {
    const userAgents: (string | null)[] = [];
    await using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch(request) {
        if (request.url.endsWith("/token"))
          return Response.json({
            status: { token: "token", expirationTimestamp: "2100-01-01T00:00:00Z" },
          });
        userAgents.push(request.headers.get("user-agent"));
        return Response.json({ metadata: {}, items: [] });
      },
    });
    const config = { server: server.url.origin };
    const manager = new HttpTransport(config);
    const accounts = new ServiceAccountTransports(config, manager, version);
    try {
      await resource(accounts.forServiceAccount("job-controller"), pods, "default").list();
    } finally {
      accounts.close();
      manager.close();
    }
    expect(userAgents).toEqual([
      `kube-controller-manager/${releaseOf(version)} system:serviceaccount:kube-system:job-controller`,
    ]);
  },
);
