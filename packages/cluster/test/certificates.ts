/** Certificates and revocation lists (RFC 5280) with Ed25519 keys, made without an outside program. */
import { generateKeyPairSync, sign, type KeyObject } from 'node:crypto';

export interface Issued {
  readonly name: string;
  readonly serial: number;
  readonly privateKey: KeyObject;
  readonly cert: string;
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}
const sequence = (...parts: Buffer[]) => der(0x30, ...parts);
const integer = (value: number) => der(0x02, Buffer.of(value));
const oid = (...bytes: number[]) => der(0x06, Buffer.from(bytes));
const newYear = (year: number) => der(0x17, Buffer.from(`${String(year).slice(2)}0101000000Z`));
const nameOf = (name: string) => sequence(der(0x31, sequence(oid(85, 4, 3), der(0x0c, Buffer.from(name)))));
const ed25519 = sequence(oid(43, 101, 112));

function signed(label: string, body: Buffer, key: KeyObject): string {
  const whole = sequence(body, ed25519, der(0x03, Buffer.of(0), sign(null, body, key)));
  return `-----BEGIN ${label}-----\n${whole.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`;
}

/**
 * Without an issuer, the certificate is that of an authority.
 *
 * @param serial 1 to 127.
 */
export function issue(
  name: string,
  serial: number,
  issuer?: Issued,
  uris: readonly string[] = [],
  untilYear = 2049,
): Issued {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const extension = issuer
    ? sequence(oid(85, 29, 17), der(0x04, sequence(...uris.map((uri) => der(0x86, Buffer.from(uri))))))
    : sequence(oid(85, 29, 19), der(0x04, sequence(der(0x01, Buffer.of(0xff)))));
  const body = sequence(
    der(0xa0, integer(2)),
    integer(serial),
    ed25519,
    nameOf(issuer?.name ?? name),
    sequence(newYear(2000), newYear(untilYear)),
    nameOf(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(extension)),
  );
  return { name, serial, privateKey, cert: signed('CERTIFICATE', body, issuer?.privateKey ?? privateKey) };
}

export function revocationList(issuer: Issued, revoked: readonly Issued[]): string {
  const entries = revoked.map(({ serial }) => sequence(integer(serial), newYear(2000)));
  return signed(
    'X509 CRL',
    sequence(ed25519, nameOf(issuer.name), newYear(2000), sequence(...entries)),
    issuer.privateKey,
  );
}
