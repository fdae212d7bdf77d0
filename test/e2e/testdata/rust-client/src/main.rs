//! Uses the kube crate as a program would. The pod "echo" must be running.

use futures_util::{StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::api::{AttachParams, Patch, PatchParams, WatchEvent, WatchParams};
use kube::{Api, Client};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let client = Client::try_default().await?;
    let pods = Api::default_namespaced(client.clone());
    let maps = Api::default_namespaced(client);
    match std::env::args().nth(1).unwrap_or_default().as_str() {
        "exec" => exec(&pods).await,
        "copy" => copy(&pods).await,
        "port_forward" => port_forward(&pods).await,
        "watch" => watch(&maps).await,
        "apply" => apply(&maps).await,
        part => Err(format!("unknown part {part:?}").into()),
    }
}

/// 5 MB that do not repeat, so that reordered chunks show.
fn payload() -> Vec<u8> {
    (0..1_250_000).flat_map(u32::to_le_bytes).collect()
}

/// Returns stdout, stderr and the status.
async fn shell(pods: &Api<Pod>, script: &str, input: &[u8]) -> Result<(Vec<u8>, Vec<u8>, Status)> {
    let params = AttachParams::default().stdin(!input.is_empty());
    let mut process = pods.exec("echo", ["sh", "-c", script], &params).await?;
    if let Some(mut stdin) = process.stdin() {
        stdin.write_all(input).await?;
        stdin.shutdown().await?;
    }
    let (mut stdout, mut stderr) = (process.stdout().unwrap(), process.stderr().unwrap());
    let (mut out, mut err) = (Vec::new(), Vec::new());
    tokio::try_join!(stdout.read_to_end(&mut out), stderr.read_to_end(&mut err))?;
    Ok((out, err, process.take_status().unwrap().await.unwrap()))
}

/// Applies a ConfigMap with one key, and returns its stored value.
async fn set(maps: &Api<ConfigMap>, name: &str, value: &str, params: PatchParams) -> kube::Result<String> {
    let mut map = ConfigMap::default();
    map.metadata.name = Some(name.into());
    map.data = Some([("key".into(), value.into())].into());
    maps.patch(name, &params, &Patch::Apply(map)).await.map(value_of)
}

fn value_of(map: ConfigMap) -> String {
    map.data.unwrap()["key"].clone()
}

async fn exec(pods: &Api<Pod>) -> Result {
    let (out, err, status) = shell(pods, "echo out; echo err >&2; exit 3", b"").await?;
    assert_eq!([out, err], [b"out\n", b"err\n"]);
    assert_eq!(status.details.unwrap().causes.unwrap()[0].message.as_deref(), Some("3"));
    Ok(())
}

async fn copy(pods: &Api<Pod>) -> Result {
    let sent = payload();
    // Without `exit`, cat replaces the shell and stdout closes, at which containerd closes stdin too.
    let (_, _, status) = shell(pods, "cat >/tmp/rust; exit", &sent).await?;
    assert_eq!(status.status.as_deref(), Some("Success"));
    let (received, _, _) = shell(pods, "cat /tmp/rust", b"").await?;
    assert_eq!(received.len(), sent.len());
    assert!(received == sent);
    Ok(())
}

async fn port_forward(pods: &Api<Pod>) -> Result {
    let mut forwarder = pods.portforward("echo", &[7]).await?;
    let mut stream = forwarder.take_stream(7).unwrap();
    // The client stops reading while a write is blocked, so an echo of everything at once could deadlock.
    for sent in payload().chunks(250_000) {
        let mut received = vec![0; sent.len()];
        stream.write_all(sent).await?;
        stream.read_exact(&mut received).await?;
        assert!(received == sent);
    }
    Ok(())
}

async fn watch(maps: &Api<ConfigMap>) -> Result {
    let params = WatchParams::default().fields("metadata.name=rust-watched").disable_bookmarks();
    let events = maps.watch(&params, "0").await?.take(3).map_ok(|event| match event {
        WatchEvent::Added(map) => format!("ADDED {}", value_of(map)),
        WatchEvent::Modified(map) => format!("MODIFIED {}", value_of(map)),
        WatchEvent::Deleted(map) => format!("DELETED {}", value_of(map)),
        other => format!("{other:?}"),
    });
    for value in ["one", "two"] {
        set(maps, "rust-watched", value, PatchParams::apply("one")).await?;
    }
    maps.delete("rust-watched", &Default::default()).await?;
    assert_eq!(events.try_collect::<Vec<_>>().await?, ["ADDED one", "MODIFIED two", "DELETED two"]);
    Ok(())
}

async fn apply(maps: &Api<ConfigMap>) -> Result {
    assert_eq!(set(maps, "rust", "one", PatchParams::apply("one")).await?, "one");
    let conflict = set(maps, "rust", "two", PatchParams::apply("two")).await;
    assert!(matches!(conflict, Err(kube::Error::Api(status)) if status.code == 409));
    assert_eq!(set(maps, "rust", "two", PatchParams::apply("two").force()).await?, "two");
    Ok(())
}
