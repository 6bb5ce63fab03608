package commands

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestNewerNotificationsMatchRedis8 compares the messages for the event classes and channels that Redis 8.2 to 8.8
// added. A class is also enabled alone, because that decides whether a write may take a fast path.
func TestNewerNotificationsMatchRedis8(t *testing.T) {
	const replacing = `SET s 1; SET s 2; SET s 3 NX; SET s 3 XX; SET s 4 KEEPTTL; SETEX s 1000 5; GETSET s 6; MSET s 7 t 8; INCR s
		INCRBYFLOAT s 1; INCREX s; APPEND s x; SETBIT s 1 1; EXPIRE s 1000; PFADD p a; PFADD p b; PFMERGE p p; RPUSH l a; SET l v
		SADD a x; MSET a v; SADD b x; SUNIONSTORE s b; SUNIONSTORE s b; ZUNIONSTORE s 1 b; ZRANGESTORE t s 0 -1; SORT b ALPHA STORE t
		BITOP NOT t l; BITOP NOT t l; SINTERSTORE t none; COPY b new; COPY b new REPLACE; COPY l new REPLACE; RENAME new other
		RENAME other l; RENAME b l; RENAME l l; MOVE l 1; RESTORE r 0 ` + dumpPayload + `; RESTORE s 0 ` + dumpPayload + ` REPLACE`
	const fields = `HSET h a 1 bc 2 d 3; HSET h a 1 a 2; HSETNX h e 4; HSETNX h e 5; HINCRBY h a 1; HINCRBYFLOAT h a 1
		HEXPIRE h 1000 FIELDS 3 a none bc; HINCRBY h a 1; HPERSIST h FIELDS 2 a d; HSETEX h EX 1000 FIELDS 2 f 1 g 2; HGETEX h PERSIST FIELDS 1 f
		HDEL h a none a; HDEL h none; HGETDEL h FIELDS 2 none bc; HPEXPIRE h 0 FIELDS 2 d none; COPY h i; HDEL h e f g; SADD s a
		HSET a|b<newline>c f v`
	redis, ours := oracle.StartOther(t, "redis-8.8"), newSubject(t).addr
	for classes, lines := range map[string]string{
		"Eg$lshznoc": replacing, "Ko": replacing, "Ec": replacing,
		"AKESTIV": fields, "hS": fields, "hT": fields, "hI": fields, "hV": fields, "gaSTIV": fields,
	} {
		require.Equal(t, notifications(t, redis, classes, lines), notifications(t, ours, classes, lines), classes)
	}
}

// notifications runs lines with the given value of notify-keyspace-events. It returns the value that CONFIG GET
// reports, and each command followed by its messages.
func notifications(t *testing.T, addr, classes, lines string) string {
	c, sub := dial(t, addr, 2), dial(t, addr, 2)
	defer c.Close()
	defer sub.Close()
	doCommand(t, c, "FLUSHALL")
	doCommand(t, c, "CONFIG SET notify-keyspace-events "+classes)
	doCommand(t, sub, "PSUBSCRIBE *")
	all := []string{doCommand(t, c, "CONFIG GET notify-keyspace-events").String()}
	for _, line := range strings.FieldsFunc(lines, func(r rune) bool { return r == ';' || r == '\n' }) {
		words := strings.Fields(line)
		words[1] = strings.ReplaceAll(words[1], "<newline>", "\n")
		v, err := c.Do(words...)
		require.NoError(t, err)
		require.NotEqualValues(t, '-', v.Kind, line)
		doCommand(t, c, "PUBLISH end end")
		for all = append(all, line); ; {
			m, err := sub.Receive()
			require.NoError(t, err)
			if m.Elems[2].Text == "end" {
				break
			}
			all = append(all, m.String())
		}
	}
	return strings.Join(all, "\n")
}
