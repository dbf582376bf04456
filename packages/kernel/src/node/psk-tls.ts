/** TLS in which both ends prove that they have a pre-shared key. */
import { constants } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';

/**
 * This suite has forward secrecy and no certificates. Under TLS 1.3, a server could present a certificate in place of the key.
 * Sessions are never resumed, because a resumed one would outlive the removal of its key.
 */
export const pskSuite: SecureContextOptions = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  // OpenSSL would choose P-384 for this cipher, which slows a node that opens many connections at once.
  ecdhCurve: 'X25519:P-256',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
  secureOptions: constants.SSL_OP_NO_TICKET,
};

/** Whether the result of `tls.getCiphers()` has the suite. Deno and FIPS mode lack it. */
export const hasPskSuite = (ciphers: readonly string[]): boolean => ciphers.includes(pskSuite.ciphers!.toLowerCase());

/** Bun before 1.5 lists the suite, but fails its handshakes. A process without peers works there, so it is not refused. */
export const pskWarning = (bun: string = process.versions['bun'] ?? ''): string | undefined =>
  /^1\.[0-4]\./.test(bun)
    ? `Bun ${bun} lacks TLS with pre-shared keys, so no connection with a key will succeed; use Bun 1.5 or newer`
    : undefined;
