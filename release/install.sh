#!/bin/sh
# Installs the kubun executable for this machine from the files that scripts/release builds.
set -eu

# scripts/release --url fills this in.
url=
dir=

usage() {
  echo "Usage: install.sh [--url URL] [--dir DIR]

  --url URL  where the files of the release are: an HTTP or HTTPS URL, or a directory${url:+ (default: $url)}
  --dir DIR  where to install kubun (default: /usr/local/bin if you can write to it, else ~/.local/bin)"
}

fail() {
  echo "install.sh: $1" >&2
  exit "${2:-1}"
}

has() { command -v "$1" >/dev/null; }

platform() {
  case $(uname -m) in
    x86_64 | amd64) arch=x64 ;;
    aarch64 | arm64) arch=arm64 ;;
    *) fail "kubun runs on x86-64 and arm64, and this machine is $(uname -m)" ;;
  esac
  case $(uname -s) in
    # The C library of this shell is the system's. A loader in /lib proves nothing.
    Linux) if grep -qs /ld-musl- /proc/$$/maps; then echo "linux-$arch-musl"; else echo "linux-$arch"; fi ;;
    # A shell under Rosetta reports x86_64.
    Darwin) if [ "$(sysctl -n hw.optional.arm64 2>/dev/null)" = 1 ]; then echo darwin-arm64; else echo "darwin-$arch"; fi ;;
    *) fail "kubun runs on Linux and macOS; on Windows, run this in WSL2" ;;
  esac
}

download() {
  case $url in
    http://* | https://*)
      if has curl; then
        curl -fsSL --retry 3 -o "$scratch/$1" "$url/$1"
      elif has wget; then
        wget -q -O "$scratch/$1" "$url/$1"
      else
        fail "neither curl nor wget is installed"
      fi
      ;;
    *) cp -- "$url/$1" "$scratch/$1" ;;
  esac || fail "failed to download $url/$1"
}

sha256() {
  if has sha256sum; then sha256sum; else shasum -a 256; fi <"$1" | cut -d' ' -f1
}

main() {
  while [ $# -gt 0 ]; do
    case $1 in
      --url=*) url=${1#*=} ;;
      --dir=*) dir=${1#*=} ;;
      --url | --dir)
        [ $# -gt 1 ] || fail "$1 needs a value" 2
        if [ "$1" = --url ]; then url=$2; else dir=$2; fi
        shift
        ;;
      -h | --help) usage && return ;;
      *) fail "unknown argument $1; see --help" 2 ;;
    esac
    shift
  done
  [ -n "$url" ] || fail "--url is required: the URL or the directory that has SHA256SUMS and the executables" 2
  url=${url%/}
  if [ -z "$dir" ]; then
    if [ -w /usr/local/bin ]; then dir=/usr/local/bin; else dir=$HOME/.local/bin; fi
  fi
  file=kubun-$(platform)
  [ ! -d "$dir/kubun" ] || fail "$dir/kubun is a directory: choose another --dir"

  # Next to the destination, so that a rename replaces it, even while the old kubun is running.
  scratch=$(mkdir -p -- "$dir" && mktemp -d "$dir/.kubun-XXXXXX") || fail "cannot write to $dir: use sudo, or choose another --dir"
  trap 'rm -rf "$scratch"' EXIT
  trap 'exit 1' HUP INT TERM

  download SHA256SUMS
  expected=$(awk -v file="$file" '$2 == file { print $1 }' "$scratch/SHA256SUMS")
  [ -n "$expected" ] || fail "the release at $url has no $file"
  if has gzip && grep -q " $file\.gz\$" "$scratch/SHA256SUMS"; then
    download "$file.gz"
    gzip -d "$scratch/$file.gz" || fail "$url/$file.gz could not be unpacked; nothing was installed"
  else
    download "$file"
  fi
  [ "$(sha256 "$scratch/$file")" = "$expected" ] || fail "$url/$file does not match its checksum; nothing was installed"
  chmod 755 "$scratch/$file"
  if ! version=$("$scratch/$file" version); then
    case $file in *-musl) fail "$file does not run here; on Alpine, run 'apk add libstdc++' first" ;; esac
    fail "$file does not run here; nothing was installed"
  fi
  mv -f "$scratch/$file" "$dir/kubun"

  echo "Installed $(echo "$version" | sed 1q) as $dir/kubun"
  case :$PATH: in *":$dir:"*) ;; *) echo "$dir is not on your PATH: add it in your shell's profile" ;; esac
}

# Last, so that a shell that reads an incomplete download of this script does nothing.
main "$@"
