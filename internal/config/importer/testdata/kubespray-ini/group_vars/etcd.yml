etcd_compaction_retention: "8"
