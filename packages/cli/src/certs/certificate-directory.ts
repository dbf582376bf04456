/**
 * The files that `engram certs create` writes: an authority, a certificate and a key for each node, and the list of revoked
 * certificates.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { certificatesIn, certifiedNode, serverNames } from '@engram/cluster/internal/node';
import { EngramError } from '@engram/kernel';
import { createAuthority, issueCertificate, revokeCertificates, type CertificateAndKey } from './authority.js';
import { createPrivateFile, replacePrivateFile } from './private-file.js';

/** A node that needs a certificate, and the names and addresses at which clients call it. */
export interface NamedNode {
  readonly node: string;
  readonly names: readonly string[];
}

interface CertifiedNames extends NamedNode {
  readonly cluster: string;
}

export interface IssueOptions {
  readonly cluster: string;
  readonly days: number;
  /** Milliseconds since 1970. */
  readonly nowMs: number;
}

const authorityDays = 3_650;
/** Commands on the machine of a node call it at these names. */
const ownNames = ['localhost', '127.0.0.1', '::1'];

/**
 * Writes a certificate and a key for each node, and makes the authority first if there is none. Nothing is overwritten.
 *
 * @returns the files that were written
 * @throws EngramError `precondition_failed` if a node has a certificate already. Nothing was written then.
 */
export async function createCertificates(
  directory: string,
  nodes: readonly NamedNode[],
  {
    cluster = clusterOf(directory),
    ...validity
  }: Partial<Pick<IssueOptions, 'cluster'>> & Omit<IssueOptions, 'cluster'>,
): Promise<readonly string[]> {
  const options = { cluster, ...validity };
  const taken = nodes.flatMap(({ node }) => filesOf(directory, node).filter((file) => existsSync(file)));
  if (taken.length > 0)
    throw new EngramError('precondition_failed', `${taken[0]} exists, and nothing was written`, {
      hint: '`engram certs renew` replaces the certificates of nodes, or name another directory with --out.',
    });
  const [certFile, keyFile] = filesOf(directory, 'ca');
  const written: string[] = [];
  let authority = readAuthority(directory);
  if (authority === undefined) {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    authority = await createAuthority(`Engram cluster ${options.cluster}`, { ...options, days: authorityDays });
    // The key is written first: an authority without its key could never issue anything.
    createPrivateFile(keyFile, authority.key);
    createPrivateFile(certFile, authority.cert);
    written.push(certFile, keyFile);
  }
  const listFile = join(directory, 'ca.crl');
  if (!existsSync(listFile)) {
    createPrivateFile(listFile, await revokeCertificates(authority, undefined, [], options.nowMs));
    written.push(listFile);
  }
  for (const { node, names } of nodes) {
    const issued = await issue(authority, { node, names: [...new Set([...names, ...ownNames])] }, options);
    const [cert, key] = filesOf(directory, node);
    createPrivateFile(key, issued.key);
    createPrivateFile(cert, issued.cert);
    written.push(cert, key);
  }
  return written;
}

/**
 * Replaces the certificates and keys of nodes by new ones for the same names.
 *
 * @param nodes Ids of nodes. @default all that have a certificate in the directory
 * @returns the files that were replaced
 * @throws EngramError `precondition_failed` if there is no authority or no such certificate. Nothing was written then.
 */
export async function renewCertificates(
  directory: string,
  nodes: readonly string[],
  { days, nowMs }: Omit<IssueOptions, 'cluster'>,
): Promise<readonly string[]> {
  const { authority, certified } = certifiedBy(directory, nodes);
  const written: string[] = [];
  for (const { cluster, node, names } of certified) {
    const issued = await issue(authority, { node, names }, { cluster, days, nowMs });
    const [cert, key] = filesOf(directory, node);
    await replacePrivateFile(replacedFile(directory, node), validOf(directory, node, nowMs).join(''));
    await replacePrivateFile(key, issued.key);
    await replacePrivateFile(cert, issued.cert);
    written.push(cert, key);
  }
  return written;
}

/**
 * Puts all certificates of nodes on the revocation list, including those that were replaced and are still valid.
 *
 * @returns the file of the list
 * @throws EngramError `precondition_failed` if there is no authority or no such certificate. Nothing was written then.
 */
export async function revokeNodes(directory: string, nodes: readonly string[], nowMs: number): Promise<string> {
  const { authority, certified } = certifiedBy(directory, nodes);
  const listFile = join(directory, 'ca.crl');
  const list = existsSync(listFile) ? readFileSync(listFile, 'utf8') : undefined;
  const revoked = certified.flatMap(({ node }) => validOf(directory, node, nowMs));
  await replacePrivateFile(listFile, await revokeCertificates(authority, list, revoked, nowMs));
  return listFile;
}

/** The authority of a directory, and the named nodes that it has certified. Without names, all of them. */
function certifiedBy(
  directory: string,
  nodes: readonly string[],
): { readonly authority: CertificateAndKey; readonly certified: readonly CertifiedNames[] } {
  const authority = readAuthority(directory);
  if (authority === undefined)
    throw new EngramError('precondition_failed', `${directory} has no ca.crt and ca.key, so nothing can be issued`, {
      hint: 'Name the directory that `engram certs create` has written.',
    });
  const known = certifiedIn(directory);
  const missing = nodes.find((node) => !known.some((certified) => certified.node === node));
  if (missing !== undefined || known.length === 0)
    throw new EngramError(
      'precondition_failed',
      `${directory} has no certificate of ${missing === undefined ? 'a node' : `the node ${missing}`}`,
      { hint: '`engram certs create` makes the first one.' },
    );
  return { authority, certified: nodes.length === 0 ? known : known.filter(({ node }) => nodes.includes(node)) };
}

/** The certificates of a node that have not expired, in PEM format: the present one, and those that it has replaced. */
function validOf(directory: string, node: string, nowMs: number): readonly string[] {
  const [present] = filesOf(directory, node);
  const replaced = replacedFile(directory, node);
  const pem = readFileSync(present, 'utf8') + (existsSync(replaced) ? readFileSync(replaced, 'utf8') : '');
  return certificatesIn(pem, present)
    .filter(({ validTo }) => Date.parse(validTo) > nowMs)
    .map((certificate) => certificate.toString());
}

/** Whoever has an old key of a node can use it until its certificate expires, or is revoked. */
function replacedFile(directory: string, node: string): string {
  return join(directory, `${node}.replaced`);
}

/** The cluster of the certificates that are there already. */
function clusterOf(directory: string): string {
  return (existsSync(directory) ? certifiedIn(directory)[0]?.cluster : undefined) ?? 'engram';
}

function issue(
  authority: CertificateAndKey,
  { node, names }: NamedNode,
  { cluster, ...validity }: IssueOptions,
): Promise<CertificateAndKey> {
  return issueCertificate(authority, { commonName: node, names, node: { cluster, node } }, validity);
}

/** The nodes that have a certificate in the directory. */
function certifiedIn(directory: string): readonly CertifiedNames[] {
  return readdirSync(directory).flatMap((name) => {
    if (!name.endsWith('.crt') || name.startsWith('._') || name === 'ca.crt') return [];
    const file = join(directory, name);
    const { subjectAltName } = certificatesIn(readFileSync(file, 'utf8'), file)[0]!;
    const certified = certifiedNode(subjectAltName);
    return certified === undefined || `${certified.node}.crt` !== name
      ? []
      : [{ ...certified, names: serverNames(subjectAltName) }];
  });
}

/** Undefined if there is none. @throws EngramError `precondition_failed` if one of its files is missing. */
function readAuthority(directory: string): CertificateAndKey | undefined {
  const files = filesOf(directory, 'ca');
  const missing = files.filter((file) => !existsSync(file));
  if (missing.length === 2) return undefined;
  if (missing.length === 1)
    throw new EngramError('precondition_failed', `${missing[0]} is missing, and nothing was written`, {
      hint: 'Bring it back to add nodes to this authority, or make a new authority in another directory.',
    });
  return { cert: readFileSync(files[0], 'utf8'), key: readFileSync(files[1], 'utf8') };
}

/** The files of the certificate and of the key. */
function filesOf(directory: string, name: string): readonly [cert: string, key: string] {
  return [join(directory, `${name}.crt`), join(directory, `${name}.key`)];
}
