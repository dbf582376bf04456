import { get as getPlain } from 'node:http';
import { get as getEncrypted } from 'node:https';
import { fingerprintOf } from '@engram/api/node-fingerprint';
import { EngramError, type ClusterId, type NodeId } from '@engram/kernel';

const probeMs = 3_000;
const charactersMax = 16_384;

/**
 * Asks the nodes that a recovery would give up, at their last addresses. One that is ready has a majority.
 *
 * @throws EngramError `precondition_failed`
 */
export async function checkNoMajorityRuns(
  clusterId: ClusterId,
  lost: readonly { readonly id: NodeId; readonly http?: string | undefined }[],
): Promise<void> {
  const probes = lost.flatMap(({ id, http }) =>
    (http === undefined ? [] : [`http://${http}`, `https://${http}`]).map(async (url) => {
      const isThatNode = (await bodyOf(url))?.includes(fingerprintOf(clusterId, id));
      return isThatNode && (await bodyOf(`${url}/readyz`)) !== undefined ? [`${id} at ${url}`] : [];
    }),
  );
  const ready = (await Promise.all(probes)).flat();
  if (ready.length > 0)
    throw new EngramError(
      'precondition_failed',
      `This recovery would give up nodes that run and have a majority: ${ready.join(', ')}.`,
      {
        hint: 'Nothing was changed. Start the surveyed nodes, and repair the network between all of them. If a recovery is still needed, stop and survey the running nodes too.',
      },
    );
}

/** Undefined unless the status is 200. Any certificate will do, because nothing is sent and the response can only refuse. */
function bodyOf(url: string): Promise<string | undefined> {
  const get = url.startsWith('https:') ? getEncrypted : getPlain;
  const options = {
    agent: false,
    headers: { accept: 'application/json' },
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(probeMs),
  };
  return new Promise<string | undefined>((resolve, reject) => {
    get(url, options, (response) => {
      let body = '';
      response.on('data', (chunk) => (body += chunk).length > charactersMax && response.destroy());
      response.on('close', () => resolve(response.statusCode === 200 ? body : undefined));
    }).on('error', reject);
  }).catch(() => undefined);
}
