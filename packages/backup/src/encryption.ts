import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { EngramError } from '@engram/kernel';

/**
 * An encrypted file: `EGCM | version (1 byte) | nonce (12 bytes) | ciphertext | tag (16 bytes)`, with AES-256-GCM. The id of the
 * backup and the name of the file are authenticated with it, so that no file can take the place of another. The manifest, which has
 * their order, is encrypted in the same way.
 */
const magic = Buffer.from('EGCM\x01', 'latin1');
const nonceBytes = 12;
const tagBytes = 16;
const keyBytes = 32;

/** How much longer an encrypted file is. */
export const encryptionBytes = magic.length + nonceBytes + tagBytes;

/** Reads a key: 32 bytes in Base64. @throws EngramError `invalid_argument` */
export async function readBackupKey(file: string): Promise<Buffer> {
  const text = (await readFile(file, 'utf8')).trim();
  const key = Buffer.from(text, 'base64');
  if (key.length === keyBytes && key.toString('base64') === text) return key;
  throw new EngramError(
    'invalid_argument',
    `${file} has no key: it must be ${keyBytes} bytes in Base64, on one line.`,
    {
      hint: `Make one with: node -e "fs.writeFileSync('backup.key', require('crypto').randomBytes(${keyBytes}).toString('base64'), { mode: 0o600 })". Keep a copy apart from the backups.`,
    },
  );
}

/** Whether a file begins like an encrypted one. */
export function isEncrypted(beginning: Uint8Array): boolean {
  return magic.equals(beginning.subarray(0, magic.length));
}

/** @param id The id of the backup. */
export function encrypt(key: Buffer, id: string, file: string, bytes: Buffer): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(identityOf(id, file));
  return Buffer.concat([magic, nonce, cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
}

/** Undefined for a file that was changed, exchanged, or encrypted with another key. */
export function decrypt(key: Buffer, id: string, file: string, bytes: Buffer): Buffer | undefined {
  if (!isEncrypted(bytes) || bytes.length < encryptionBytes) return undefined;
  const nonce = bytes.subarray(magic.length, magic.length + nonceBytes);
  const decipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tagBytes });
  decipher.setAAD(identityOf(id, file)).setAuthTag(bytes.subarray(-tagBytes));
  try {
    return Buffer.concat([decipher.update(bytes.subarray(magic.length + nonceBytes, -tagBytes)), decipher.final()]);
  } catch {
    return undefined;
  }
}

const identityOf = (id: string, file: string): Buffer => Buffer.from(`engram-backup ${id} ${file}`);
