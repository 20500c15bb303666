package vfs

func defaultSyncMode() syncMode { return syncDurable }
