package store

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/engine"
)

// This file rejects options that a store could not honor. No option is ever ignored.

// errOptions returns an error that matches ErrOptions, and has the given reason.
func errOptions(reason string) error { return fmt.Errorf("%w: %s", ErrOptions, reason) }

// check returns an error if an option outside o.Durability is out of range.
func (o *Options) check() error {
	switch {
	case o.Databases < 0:
		return errOptions("Databases is negative")
	case o.MaxMemory < 0:
		return errOptions("MaxMemory is negative; 0 means no limit")
	case o.MaxScriptMemory < 0:
		return errOptions("MaxScriptMemory is negative; 0 selects the default")
	case o.MaxTableHistory < 0:
		return errOptions("MaxTableHistory is negative; 0 selects the default")
	case o.Backlog.Bytes < 0 || o.Backlog.Lag < 0:
		return errOptions("Backlog has a negative Bytes or Lag; 0 selects the default")
	case !engine.Policy(o.Eviction).IsValid():
		return errOptions("Eviction is not one of the Policy constants")
	}
	return nil
}

// checkInMemory is like check for the function with the given name, whose store has no persistence.
func (o *Options) checkInMemory(function string) error {
	d := reflect.ValueOf(&o.Durability).Elem()
	for i := range d.NumField() {
		if !d.Field(i).IsZero() {
			return errOptions(function + " returns a store in memory, to which no Durability option applies; " +
				"remove Options." + d.Type().Field(i).Name + ", or use store.Open")
		}
	}
	return o.check()
}

// checkForDir is like check for Open.
func (o *Options) checkForDir() error {
	d := &o.Durability
	hasCustomBackend := d.Snapshots != nil || d.Log != nil
	switch {
	case d.ImportFrom.isSet() && o.Follower:
		return errOptions("Options.ImportFrom cannot be used with Follower, whose data comes from its primary")
	case d.ImportFrom.isSet() && hasCustomBackend:
		return errOptions("Options.ImportFrom needs the files of a directory; with custom backends, use Store.Import")
	}
	if err := d.check(); err != nil {
		return err
	}
	return o.check()
}

// checkForBackend is like check for OpenBackend.
func (o *Options) checkForBackend() error {
	d := &o.Durability
	switch {
	case d.Snapshots == nil && d.Log == nil:
		return errOptions("OpenBackend needs Options.Snapshots or Options.Log")
	case d.Snapshots == nil && d.NoLog:
		return errOptions("with Options.NoLog and without Snapshots, the store would persist nothing")
	case d.Snapshots == nil && len(d.Save) > 0:
		return errOptions("Options.Save needs Options.Snapshots")
	case d.Log == nil && d.Sync == SyncAlways:
		return errOptions("SyncAlways needs Options.Log")
	case d.LockTimeout != 0, d.KeepSnapshots != 0, d.Repair, d.NoMappedTail:
		return errOptions("OpenBackend uses no directory, so remove LockTimeout, KeepSnapshots, Repair and NoMappedTail " +
			"from Options, and configure the backends instead")
	}
	return o.checkForDir()
}

// check returns an error if a field of d is out of range, or conflicts with another one.
func (d *Durability) check() error {
	isNegative := func(r SaveRule) bool { return r.After < 0 || r.Changes < 0 }
	switch {
	case d.Sync > SyncNever:
		return errOptions("Options.Sync is not one of the Sync constants")
	case d.LockTimeout < 0:
		return errOptions("Options.LockTimeout is negative")
	case d.GrowthBytes < 0:
		return errOptions("Options.GrowthBytes is negative; a negative GrowthPercent disables rewrites")
	case d.KeepSnapshots < 0:
		return errOptions("Options.KeepSnapshots is negative")
	case slices.ContainsFunc(d.Save, isNegative):
		return errOptions("Options.Save has a rule with a negative After or Changes")
	case d.NoLog && d.Sync == SyncAlways:
		return errOptions("SyncAlways needs the append log; remove Options.NoLog")
	case d.Snapshots != nil && d.KeepSnapshots != 0:
		return errOptions("Options.KeepSnapshots does not apply to custom Snapshots; configure that backend instead")
	case d.Log != nil && (d.Repair || d.NoMappedTail):
		return errOptions("Options.Repair and NoMappedTail do not apply to a custom Log; configure that backend instead")
	}
	return d.checkBackup()
}

// checkBackup returns an error if d.Backup is invalid, or conflicts with d's other fields.
func (d *Durability) checkBackup() error {
	switch b := d.Backup; {
	case b.Interval < 0 || b.Retention < 0:
		return errOptions("Options.Backup has a negative Interval or Retention")
	case b.To == nil && b != Backup{}:
		return errOptions("Options.Backup has no bucket, so nothing would be backed up; set To, or remove its other fields")
	case b.To != nil && d.NoLog:
		return errOptions("Options.Backup needs the append log, which NoLog disables")
	case b.To != nil && (d.Snapshots != nil || d.Log != nil):
		return errOptions("Options.Backup needs the files of a directory, not custom backends")
	}
	return nil
}
