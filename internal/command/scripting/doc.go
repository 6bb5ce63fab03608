// Package scripting runs Lua scripts and functions as transactions on an engine. It implements the rules of EVAL and
// FCALL on top of the interpreter in package lua: script flags, the script cache, function libraries, memory limits,
// BUSY errors and SCRIPT KILL.
//
//	server (EVAL, FCALL) ─┐
//	                      ├─▸ Evaluator ▸ lua.Interp ▸ redis.call ▸ Evaluator.Do ▸ Session.Call
//	Caller (Go code) ─────┘
//
// Each server has one [Runtime], and so its own script cache, compiled functions and BUSY state. The runtimes of an
// engine share the library sources, which the engine stores, and the memory budget of running scripts.
//
// A script may call commands that describe a server or a connection, such as INFO, COMMAND and SELECT, so the server
// executes all of its commands through the [Session] interface. Reside's own scripts need no such commands. They use
// [DataCaller], so that a program that runs only those does not link the server.
package scripting
