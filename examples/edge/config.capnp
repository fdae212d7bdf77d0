# Serves the bundle of worker.ts with workerd.
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [(name = "view", worker = .view)],
  sockets = [(name = "http", address = "127.0.0.1:8000", http = (), service = "view")],
);

const view :Workerd.Worker = (
  modules = [(name = "worker.js", esModule = embed "worker/worker.js")],
  compatibilityDate = "2026-12-01",
);
