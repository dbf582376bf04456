import { expect, test } from 'vitest';
import { BusyLoopDelay } from './busy-loop-delay.js';

/** A process whose busy and idle times the test sets, and whose timers are only counted. */
function world() {
  const time = { active: 0, idle: 0 };
  const measured = {
    max: 0,
    isOn: false,
    enable: () => (measured.isOn = true),
    disable: () => !(measured.isOn = false),
    reset: () => void (measured.max = 0),
  };
  const delay = new BusyLoopDelay(100, measured, () => ({ ...time }));
  const pass = (active: number, idle: number): void => {
    time.active += active;
    time.idle += idle;
  };
  return { delay, measured, pass };
}

test('a process at rest needs no measurement: no turn took longer than all of them together', () => {
  const { delay, measured, pass } = world();
  delay.enable();
  for (let second = 0; second < 3; second++) {
    pass(5, 995);
    expect([delay.max / 1e6 - 100, measured.isOn]).toEqual([5, false]);
    delay.reset();
  }
});

test('the first long turn after a rest is noticed, and from then on turns are measured until the process rests again', () => {
  const { delay, measured, pass } = world();
  pass(700, 300);
  expect(delay.max / 1e6 - 100).toBe(700);
  delay.reset();
  measured.max = 130e6;
  pass(700, 300);
  expect([delay.max / 1e6, measured.isOn]).toEqual([130, true]);
  delay.reset();
  pass(5, 995);
  delay.reset();
  expect(measured.isOn).toBe(false);
});

test('a moment between two resets changes nothing', () => {
  const { delay, measured, pass } = world();
  pass(700, 300);
  delay.reset();
  pass(0, 1);
  delay.reset();
  expect(measured.isOn).toBe(true);
  delay.disable();
  expect(measured.isOn).toBe(false);
});
