/** Three real nodes whose map is kept by a real etcd that is full, or slow. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { request } from 'undici';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { missing, startEtcd, type LocalServer } from '../../harness/local-servers.js';
import { ReplicatedSpace } from '../../harness/replicated-space.js';

const etcdMissing = missing('etcd');

const patiently = { timeout: 60_000, interval: 250 };

describe.skipIf(etcdMissing !== undefined)(
  'a cluster that is coordinated by etcd',
  { meta: { skipReason: etcdMissing } },
  () => {
    let etcd: LocalServer;
    let cluster: ReplicatedSpace;
    let delayMs = 0;
    const sockets = new Set<Socket>();
    /** Passes the answers of etcd on after `delayMs`. */
    const way = createServer((client) => {
      const server = connect(Number(etcd.address.split(':')[1]), '127.0.0.1');
      client.pipe(server).on('data', (bytes: Buffer) => setTimeout(() => client.write(bytes), delayMs));
      for (const socket of [client, server]) {
        sockets.add(socket);
        socket
          .on('error', () => undefined)
          .on('close', () => (sockets.delete(socket), client.destroy(), server.destroy()));
      }
    });

    beforeAll(async () => {
      etcd = await startEtcd();
      await once(way.listen(0, '127.0.0.1'), 'listening');
      const environment = {
        ENGRAM_CLUSTER_COORDINATOR: 'etcd',
        ENGRAM_CLUSTER_COORDINATION_ENDPOINTS: `127.0.0.1:${(way.address() as AddressInfo).port}`,
      };
      cluster = await ReplicatedSpace.start('limits', { environment });
      await cluster.settle();
    });
    afterAll(async () => {
      await cluster?.close();
      way.close();
      for (const socket of sockets) socket.destroy();
      await etcd?.stop();
    });

    const read = async (path: string): Promise<string> =>
      (await request(`${cluster.nodes[0]!.process.url}${path}`)).body.text();
    async function expectWrite() {
      const memory = { content: 'x', memory_space: cluster.space };
      const { status, body } = await cluster.ask(cluster.nodes[0]!, 'POST', '/api/v1/memory', memory);
      expect(status, `${JSON.stringify(body)}\n${cluster.logs()}`).toBe(201);
    }

    test('says that etcd is full before any node fails, and takes writes meanwhile', async () => {
      const alarm = async (action: string): Promise<void> => {
        const body = JSON.stringify({ action, memberID: '1', alarm: 'NOSPACE' });
        await (await request(`http://${etcd.address}/v3/maintenance/alarm`, { method: 'POST', body })).body.dump();
      };
      await alarm('ACTIVATE');
      await vi.waitFor(
        async () => expect(await read('/health')).toMatch(/degraded.*database space exceeded/),
        patiently,
      );
      expect(await read('/metrics')).toContain('\nengram_cluster_coordinator_failing 1\n');
      await expectWrite();
      await alarm('DEACTIVATE');
      await vi.waitFor(
        async () => expect(JSON.parse(await read('/health'))).toMatchObject({ status: 'healthy' }),
        patiently,
      );
    });

    test('takes writes while etcd needs 600 ms for each answer', async () => {
      delayMs = 600;
      // Leases from before have run out then.
      await new Promise((passed) => setTimeout(passed, 3_000));
      await vi.waitFor(expectWrite, patiently);
      for (let writes = 0; writes < 16; writes++) {
        await expectWrite();
        await new Promise((passed) => setTimeout(passed, 300));
      }
    });
  },
);
