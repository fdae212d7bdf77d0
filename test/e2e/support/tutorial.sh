# What the tutorial's test needs in place of a registry and a reader. It is sourced.

export XDG_CACHE_HOME=$PWD/build-cache

# Gives the cluster the image that a reader's build pulls.
provide_busybox() {
  mkdir -p busybox-image/bin
  cp "$(command -v busybox)" busybox-image/bin
  for applet in sh mkdir sed httpd; do ln -s busybox "busybox-image/bin/$applet"; done
  kubun image build busybox-image -t busybox:1.37
}

# Waits until the URL has the text, and then checks that Chromium shows it. Chromium's sockets need a short TMPDIR.
browser_shows() {
  for _ in $(seq 300); do
    case $(curl -s --max-time 2 "$1") in *"$2"*) break ;; *) sleep 0.2 ;; esac
  done
  TMPDIR=/tmp "$CHROMIUM" --headless --no-sandbox --disable-gpu --disable-background-networking --disable-component-update \
    --user-data-dir=/tmp/tutorial-browser --dump-dom "$1" 2>/dev/null | grep "$2"
}
