import { createCipheriv, createDecipheriv, randomBytes, type KeyObject } from 'node:crypto';
import { findKey, usedKey, type Keyring } from '@engram/kernel/internal/node';
import { isMessage } from '../core/gossip-messages.js';

const nonceBytes = 12;
const tagBytes = 16;

/** Encrypts and authenticates messages, so that only processes with the same key can exchange records. */
export interface Seal {
  seal(message: Uint8Array): Uint8Array;
  /** Undefined if the message was made without the key. */
  open(sealed: Uint8Array): Uint8Array | undefined;
}

/** AES-256-GCM. A repeated message is harmless, because merging it again changes nothing. */
export function sealOf(keyring: Keyring, name: string): Seal {
  const context = Buffer.from(name);
  return {
    seal(message) {
      const nonce = randomBytes(nonceBytes);
      const cipher = createCipheriv('aes-256-gcm', usedKey(keyring).key, nonce).setAAD(context);
      return Buffer.concat([nonce, cipher.update(message), cipher.final(), cipher.getAuthTag()]);
    },
    open(sealed) {
      if (sealed.length < nonceBytes + tagBytes) return undefined;
      // A message does not name its key. Outside of a rotation, the first one fits.
      for (const id of keyring.ids) {
        const message = decrypt(sealed, findKey(keyring, id)!.key, context);
        if (message) return message;
      }
      return undefined;
    },
  };
}

function decrypt(sealed: Uint8Array, secret: KeyObject, context: Buffer): Buffer | undefined {
  const decipher = createDecipheriv('aes-256-gcm', secret, sealed.subarray(0, nonceBytes), {
    authTagLength: tagBytes,
  });
  decipher.setAAD(context).setAuthTag(sealed.subarray(-tagBytes));
  try {
    return Buffer.concat([decipher.update(sealed.subarray(nonceBytes, -tagBytes)), decipher.final()]);
  } catch {
    return undefined;
  }
}

/** For processes that have no key. A message of a process that has one is refused. */
export const unsealed: Seal = {
  seal: (message) => message,
  open: (message) => (isMessage(message) ? message : undefined),
};
