import { expect, test } from "bun:test";
import type { Connection } from "../../../src/env/network.ts";
import { InputGate } from "../../../src/server/connection/input-gate.ts";

/** A gate over a socket that only remembers whether it is read from, and a clock that is set by hand. */
function start() {
  const timers: { readonly atMs: number; readonly run: () => void }[] = [];
  const state = { isRead: true, nowMs: 1_000 };
  const connection: Connection = {
    remoteAddress: "",
    certificateName: null,
    certificateHosts: [],
    write: () => 0,
    pause: () => {
      state.isRead = false;
    },
    resume: () => {
      state.isRead = true;
    },
    shutdown: () => {},
    terminate: () => {},
  };
  const clock = {
    wallMs: () => state.nowMs,
    monotonicMs: () => state.nowMs,
    after: (ms: number, run: () => void) => {
      const timer = { atMs: state.nowMs + ms, run };
      timers.push(timer);
      return { cancel: () => void timers.splice(timers.indexOf(timer), 1) };
    },
    soon: (run: () => void) => run(),
  };
  const pass = (ms: number): void => {
    state.nowMs += ms;
    for (const timer of timers.filter(({ atMs }) => atMs <= state.nowMs)) {
      timers.splice(timers.indexOf(timer), 1);
      timer.run();
    }
  };
  return { gate: new InputGate(connection, clock), state, pass };
}

const AHEAD_BYTES = 100;

test("while the socket takes replies, a client whose requests wait is not read from", () => {
  const { gate, state, pass } = start();
  gate.kept(1, AHEAD_BYTES);
  expect(state.isRead).toBe(false);
  pass(60_000);
  expect(state.isRead).toBe(false);
  gate.open();
  expect(state.isRead).toBe(true);
});

test("once its socket is full it is read from, also when that happens later", () => {
  const { gate, state } = start();
  gate.kept(1, AHEAD_BYTES);
  gate.replied(true);
  expect(state.isRead).toBe(true);
  gate.kept(AHEAD_BYTES - 1, AHEAD_BYTES);
  expect(state.isRead).toBe(true);
});

test("one that has sent much ahead is held up as long as it reads now and then, and read from when it does not", () => {
  const { gate, state, pass } = start();
  gate.replied(true);
  gate.kept(AHEAD_BYTES, AHEAD_BYTES);
  for (let i = 0; i < 100; i++) {
    pass(100);
    gate.replied(true);
    expect(state.isRead).toBe(false);
  }
  pass(1_000);
  expect(state.isRead).toBe(true);
  gate.kept(50 * AHEAD_BYTES, AHEAD_BYTES);
  expect(state.isRead).toBe(true);
  gate.replied(true);
  gate.kept(60 * AHEAD_BYTES, AHEAD_BYTES);
  expect(state.isRead).toBe(false);
});

test("nothing happens to a connection that has gone", () => {
  const { gate, state, pass } = start();
  gate.replied(true);
  gate.kept(AHEAD_BYTES, AHEAD_BYTES);
  gate.end();
  pass(1_000);
  expect(state.isRead).toBe(false);
});
