#!/bin/sh
# Kubewright wrote this, and writes it again when it is changed here.
# CRI-O asks runc for more than this machine has: lower OOM scores, and all capabilities for privileged containers.
restrict() {
  read -r own </proc/self/oom_score_adj
  score='("oomScoreAdj": ?)(-?[0-9]+)'
  asked=$(sed -En "s/.*$score.*/\2/p" "$1")
  edits=
  [ "${asked:-$own}" -ge "$own" ] || edits="s/$score/\1$own/;"

  has=0x$(sed -n 's/^CapBnd:\s*//p' /proc/self/status)
  list='"(bounding|effective|inheritable|permitted|ambient)": ?\['
  # In the order of linux/capability.h.
  for name in CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE \
    NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE \
    SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL \
    SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE; do
    [ $((has & 1)) = 1 ] || edits="$edits s/(${list}[^]]*),\s*\"CAP_$name\"/\1/g; s/($list)\s*\"CAP_$name\",?/\1/g;"
    has=$((has >> 1))
  done
  sed -Ezi "$edits" "$1"
}

previous=
for argument; do
  case $previous in
  --bundle) restrict "$argument/config.json" ;;
  --process) restrict "$argument" ;;
  esac
  previous=$argument
done
exec "${0%/*}/runc" "$@"
