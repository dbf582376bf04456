/** What the clients of a node share: whom they trust, how they send, and the words for a refused certificate. */
import type { ClientRequest, IncomingMessage } from 'node:http';
import type { AgentOptions } from 'node:https';

/** What an agent trusts, beside the authorities of the machine if neither is given. */
export function trusted(ca: string | undefined, certificate?: string): AgentOptions {
  if (certificate === undefined) return ca === undefined ? {} : { ca };
  return { ca: certificate, allowPartialTrustChain: true, checkServerIdentity: () => undefined };
}

/** Resolves when the response begins. */
export function send(request: ClientRequest, body: unknown): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => request.once('response', resolve).on('error', reject).end(body));
}

interface TlsFault {
  readonly reason: string;
  readonly hint: string;
}

const unknownAuthority: TlsFault = {
  reason: 'its certificate was issued by an authority that this machine does not know',
  hint: 'Name the certificate of the authority, such as the ca.crt of `engram certs create`, with --ca or ENGRAM_CA.',
};

const faults: Readonly<Record<string, TlsFault>> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  CERT_SIGNATURE_FAILURE: unknownAuthority,
  CERT_HAS_EXPIRED: {
    reason: 'its certificate has expired',
    hint: 'Renew it, for example with `engram certs renew`; the node uses the new files without a restart.',
  },
  CERT_NOT_YET_VALID: {
    reason: 'its certificate is not valid yet',
    hint: 'Compare the clock of this machine with that of the node.',
  },
  ERR_TLS_CERT_ALTNAME_INVALID: {
    reason: 'its certificate does not contain the name or address in the URL',
    hint: '`engram certs show FILE` lists the names; call the node by one of them, or issue a certificate with this one.',
  },
  ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION: {
    reason: 'it accepts no version of TLS that this program offers',
    hint: 'Nodes require TLS 1.3. Check the options of Node.js, and the versions that a proxy in between allows.',
  },
  ERR_SSL_WRONG_VERSION_NUMBER: {
    reason: 'it does not speak TLS',
    hint: 'Call it with http:// if it should not, or set server.tls on the node.',
  },
};

/** What is wrong with the TLS of a node, in words. Undefined for errors that have nothing to do with it. */
export function tlsFaultOf(error: unknown): TlsFault | undefined {
  const { code = '', message = '' } = error as NodeJS.ErrnoException;
  if (code === 'EPROTO' && /alert protocol version/.test(message))
    return faults['ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION'];
  return faults[code === 'EPROTO' && /wrong version number/.test(message) ? 'ERR_SSL_WRONG_VERSION_NUMBER' : code];
}
