import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EventLoopLag } from './event-loop-lag.js';
import { registerProcessMetrics } from './process-metrics.js';

async function valueOf(registry: Registry, name: string, type?: string): Promise<number> {
  const { values } = await registry.getSingleMetric(name)!.get();
  return values.find(({ labels }) => labels['type'] === type)?.value ?? 0;
}

test('a listening socket is an active handle, and a call of the file system an active request', async () => {
  const registry = new Registry();
  registerProcessMetrics(registry);
  const before = await valueOf(registry, 'nodejs_active_handles', 'Server');
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  expect(await valueOf(registry, 'nodejs_active_handles', 'Server')).toBe(before + 1);
  expect(await valueOf(registry, 'nodejs_active_handles_total')).toBeGreaterThan(before);

  const [, requests] = await Promise.all([stat('.'), valueOf(registry, 'nodejs_active_requests', 'FSReqPromise')]);
  expect(requests).toBeGreaterThan(0);
});

test('the lag is measured after a request and while the event loop is busy, and an idle node has no timer', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  let [nowMs, utilization] = [0, 1];
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  vi.spyOn(performance, 'eventLoopUtilization').mockImplementation(() => ({ idle: 0, active: 0, utilization }));
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
  const registry = new Registry();
  const lag = new EventLoopLag(registry);
  const fireLate = (lateMs: number): void => {
    nowMs += 10 + lateMs;
    vi.advanceTimersToNextTimer();
  };
  const seconds = (statistic: string) => valueOf(registry, `nodejs_eventloop_lag_${statistic}_seconds`);
  expect(vi.getTimerCount()).toBe(0);

  lag.sample();
  lag.sample();
  fireLate(200);
  fireLate(20);
  utilization = 0;
  fireLate(2);
  expect(vi.getTimerCount()).toBe(0);

  lag.publish();
  for (const [statistic, expected] of Object.entries({ min: 0.002, p50: 0.02, mean: 0.074, p99: 0.2, max: 0.2 }))
    expect(await seconds(statistic), statistic).toBeCloseTo(expected, 3);
  lag.publish();
  expect(await seconds('max')).toBe(0);
});
