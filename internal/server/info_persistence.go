package server

import (
	"time"

	"github.com/residedb/reside/internal/persist/durable"
)

// infoPersistence writes the Persistence section of INFO. The rdb fields describe snapshots and the aof fields
// describe the log. Fields about forked processes are 0.
func infoPersistence(report *report) {
	status := durable.Status{Position: report.store.Position(), LastSave: report.conn.srv.started, Save: never, Rewrite: never}
	status.Changes = status.Position
	var saveNext, rewriteNext bool
	var loaded durable.Loaded
	if k := report.conn.srv.persist; k != nil {
		status = k.StatusAt(status.Position)
		saveNext, rewriteNext = k.Scheduled()
		loaded = k.Loaded()
	}
	report.line("loading", 0)
	report.line("async_loading", 0)
	report.line("current_cow_peak", 0)
	report.line("current_cow_size", 0)
	report.line("current_cow_size_age", 0)
	report.line("current_fork_perc", "0.00")
	keys := status.Keys
	total := status.Total
	if !status.Saving {
		keys = 0
		total = 0
	}
	report.line("current_save_keys_processed", keys)
	report.line("current_save_keys_total", total)
	infoSnapshots(report, status, loaded)
	infoLog(report, status, saveNext || rewriteNext)
	report.line("module_fork_in_progress", 0)
	report.line("module_fork_last_cow_size", 0)
	if status.LogOn {
		infoLogSize(report, status, rewriteNext)
	}
	if b := status.Backup; b.On {
		report.line("reside_backup_status", okOrErr(b.Err))
		report.line("reside_backup_lag_ms", b.Lag.Milliseconds())
		report.line("reside_backup_position", b.Position)
	}
}

var never = durable.Outcome{Took: -time.Millisecond}

func infoSnapshots(r *report, s durable.Status, loaded durable.Loaded) {
	saving := s.Saving && !s.Rewriting
	r.line("rdb_changes_since_last_save", s.Changes)
	r.line("rdb_bgsave_in_progress", flag(saving))
	r.line("rdb_last_save_time", s.LastSave/1000)
	r.line("rdb_last_bgsave_status", okOrErr(s.Save.Err))
	r.line("rdb_last_bgsave_time_sec", inSeconds(s.Save.Took))
	r.line("rdb_current_bgsave_time_sec", current(saving, s.Begun))
	r.line("rdb_saves", s.Save.Count)
	r.line("rdb_last_cow_size", 0)
	r.line("rdb_last_load_keys_expired", loaded.Expired)
	r.line("rdb_last_load_keys_loaded", loaded.Keys)
}

func infoLog(r *report, s durable.Status, scheduled bool) {
	r.line("aof_enabled", flag(s.LogOn))
	r.line("aof_rewrite_in_progress", flag(s.Rewriting))
	r.line("aof_rewrite_scheduled", flag(scheduled))
	r.line("aof_last_rewrite_time_sec", inSeconds(s.Rewrite.Took))
	r.line("aof_current_rewrite_time_sec", current(s.Rewriting, s.Begun))
	r.line("aof_last_bgrewrite_status", okOrErr(s.Rewrite.Err))
	r.line("aof_rewrites", s.Rewrite.Count)
	r.line("aof_rewrites_consecutive_failures", flag(s.Rewrite.Err != nil))
	r.line("aof_last_write_status", okOrErr(s.LogErr))
	r.line("aof_last_cow_size", 0)
}

func infoLogSize(r *report, s durable.Status, scheduled bool) {
	r.line("aof_current_size", s.LogSize+s.LogBase)
	r.line("aof_base_size", s.LogBase)
	r.line("aof_pending_rewrite", flag(scheduled))
	r.line("aof_buffer_length", s.Waiting)
	r.line("aof_pending_bio_fsync", flag(s.Written > s.Durable))
	r.line("aof_delayed_fsync", 0)
}

func flag(is bool) int {
	if is {
		return 1
	}
	return 0
}

func okOrErr(err error) string {
	if err != nil {
		return "err"
	}
	return "ok"
}

// inSeconds returns d in whole seconds, or -1 if d is negative.
func inSeconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return int64(d / time.Second)
}

func current(is bool, d time.Duration) int64 {
	if !is {
		return -1
	}
	return inSeconds(d)
}
