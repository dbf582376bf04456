import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';

/**
 * Two candidates of etcd's `Election` API, with the shortest lease that it grants. Like its Go client, they renew three times
 * per TTL. The first one stops without a word, as a killed process does.
 *
 * @returns the time until the second one leads, and the TTL
 */
export async function electionTakeover(url: string, name: string): Promise<{ tookMs: number; ttlSeconds: number }> {
  const post = async (path: string, fields: object): Promise<Record<string, string>> => {
    const options = { method: 'POST', body: JSON.stringify(fields), signal: AbortSignal.timeout(30_000) } as const;
    const { statusCode, body } = await request(`${url}/v3/${path}`, options);
    if (statusCode !== 200) throw new Error(`etcd answers ${path} with ${statusCode}: ${await body.text()}`);
    return (await body.json()) as Record<string, string>;
  };
  const candidate = async () => {
    const { ID, TTL } = await post('lease/grant', { TTL: 1 });
    const ttlSeconds = Number(TTL);
    const renewal = setInterval(() => void post('lease/keepalive', { ID }), (ttlSeconds * 1_000) / 3).unref();
    const leads = post('election/campaign', { name: Buffer.from(name).toString('base64'), lease: ID });
    return { ttlSeconds, leads, stop: () => clearInterval(renewal) };
  };
  const first = await candidate();
  await first.leads;
  const second = await candidate();
  await pause((Math.random() * first.ttlSeconds * 1_000) / 3);
  first.stop();
  const stoppedAt = performance.now();
  await second.leads;
  second.stop();
  return { tookMs: performance.now() - stoppedAt, ttlSeconds: first.ttlSeconds };
}
