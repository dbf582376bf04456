import type { NodeId } from '@engram/kernel';
import type { IdConflict, SwimNode } from '@engram/swim';
import type { MemberMetadata } from './member-metadata.js';
import type { CertificateLog } from '../tls/certificate-files.js';
import type { PeerTls } from '../tls/peer-tls.js';

/**
 * Looks for another process that runs under the id of this node, before this node joins.
 *
 * Anybody with the keys of the cluster can take the id of a node that is stopped. So where nodes need certificates, only a
 * process that shows the one of this id is reported. This node takes its id back from any other.
 *
 * @param signal Ends the search, which then rejects with the reason.
 */
export async function findNamesake(
  swim: Pick<SwimNode<MemberMetadata>, 'name' | 'findIdConflict' | 'supersede'>,
  tls: Pick<PeerTls, 'isCertifiedAt' | 'isOptional'> | undefined,
  log: Pick<CertificateLog, 'warn'>,
  signal: AbortSignal,
): Promise<Pick<IdConflict, 'address' | 'generation'> | undefined> {
  const found = await swim.findIdConflict({ signal });
  if (found === undefined || tls === undefined || tls.isOptional) return found;
  const { address, metadata } = found;
  if (metadata !== undefined && (await tls.isCertifiedAt(metadata.grpc, swim.name as NodeId))) return found;
  log.warn(
    { address },
    `another process runs as ${swim.name} without the certificate of this node; this node takes its id back`,
  );
  await swim.supersede(found);
  return undefined;
}
