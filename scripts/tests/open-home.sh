#!/bin/sh
# `open-home.sh DIR COMMAND...`, in a mount namespace of its own: runs the command with a copy of DIR
# that every user can enter. Its subdirectories are the real ones, and DIR itself does not change.
set -e
home=$1
shift
start=$PWD
# Relative paths still lead to the real directory after it is covered.
cd "$home"
mount -t tmpfs -o mode=755 tmpfs "$home"
for entry in ./* ./.[!.]*; do
  if [ -L "$entry" ]; then
    cp -P "$entry" "$home/"
  elif [ -d "$entry" ]; then
    mkdir "$home/$entry"
    mount --no-canonicalize --rbind "$entry" "$home/$entry"
  fi
done
cd "$start"
exec "$@"
