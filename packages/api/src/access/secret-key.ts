/**
 * The keys with which clients prove who they are: `engram_<id>_<secret><checksum>`. The id is public, and finds the
 * key. The secret has 256 random bits, so that a fast hash is enough to store it. The checksum tells a key that was cut
 * short from one that is unknown, and lets scanners of source code find keys that were published by mistake.
 */
import { createHash, randomInt } from 'node:crypto';
import { crc32 } from 'node:zlib';

const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const idLetters = 'abcdefghijkmnpqrstuvwxyz23456789';
const idLength = 8;
/** 43 of 62 letters have just over 256 bits. */
const secretLength = 43;
const checksumLength = 6;
const whole = new RegExp(`^(engram_([${idLetters}]{${idLength}})_([A-Za-z0-9]{${secretLength}}))([A-Za-z0-9]{6})$`);

/** A key as its owner holds it. */
export interface SecretKey {
  readonly id: string;
  readonly secret: string;
  readonly text: string;
}

export function newKeyId(): string {
  return randomText(idLetters, idLength);
}

/** Makes a new secret for a key. */
export function newSecretKey(id: string = newKeyId()): SecretKey {
  const secret = randomText(letters, secretLength);
  const text = `engram_${id}_${secret}`;
  return { id, secret, text: text + checksum(text) };
}

/** Undefined for a text that cannot be a whole key. */
export function readSecretKey(text: string): SecretKey | undefined {
  const parts = whole.exec(text);
  if (parts === null || checksum(parts[1]!) !== parts[4]) return undefined;
  return { id: parts[2]!, secret: parts[3]!, text };
}

export function hashOfSecret(secret: string): Buffer {
  return createHash('sha256').update(secret).digest();
}

function checksum(text: string): string {
  let rest = crc32(text);
  let sum = '';
  for (let place = 0; place < checksumLength; place++) {
    sum = letters[rest % letters.length]! + sum;
    rest = Math.floor(rest / letters.length);
  }
  return sum;
}

function randomText(alphabet: string, length: number): string {
  return Array.from({ length }, () => alphabet[randomInt(alphabet.length)]).join('');
}
