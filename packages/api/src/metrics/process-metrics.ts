/** The usual metrics of a Node.js process, as prom-client names them. Two groups are measured differently. */
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';

/** The classes of the objects that own the handles. */
const handleTypes: Readonly<Record<string, string>> = {
  TCPSocketWrap: 'Socket',
  PipeWrap: 'Socket',
  UDPWrap: 'Socket',
  TCPServerWrap: 'Server',
  TTYWrap: 'WriteStream',
  ProcessWrap: 'ChildProcess',
  FSEventWrap: 'FSWatcher',
};

const isRequest = (resource: string): boolean => /Req|(Connect|Write|Shutdown|Send|Query)Wrap$/.test(resource);
const isTimer = (resource: string): boolean => resource === 'Timeout' || resource === 'Immediate';

export function registerProcessMetrics(registry: Registry): void {
  // The longest interval turns the sampler of the event loop off. `EventLoopLag` replaces its gauges.
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 2 ** 31 - 1 });
  // prom-client counts these with `process._getActiveHandles()` and `_getActiveRequests()`, which are deprecated (DEP0161).
  countResources(registry, 'handles', (resources) =>
    resources.filter((each) => !isRequest(each) && !isTimer(each)).map((each) => handleTypes[each] ?? each),
  );
  countResources(registry, 'requests', (resources) => resources.filter(isRequest));
}

function countResources(registry: Registry, what: string, select: (resources: string[]) => string[]): void {
  const name = `nodejs_active_${what}`;
  const types = (): string[] => select(process.getActiveResourcesInfo());
  registry.removeSingleMetric(name);
  registry.removeSingleMetric(`${name}_total`);
  new Gauge({
    name,
    help: `Active libuv ${what} by type.`,
    labelNames: ['type'],
    registers: [registry],
    collect() {
      this.reset();
      for (const type of types()) this.inc({ type });
    },
  });
  new Gauge({
    name: `${name}_total`,
    help: `Active libuv ${what}.`,
    registers: [registry],
    collect() {
      this.set(types().length);
    },
  });
}
