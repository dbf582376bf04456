/**
 * Prints what decides which tests can run on this machine. It is an input of the Nx targets, so a result with skipped
 * tests is not taken from the cache once their programs are installed.
 */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

const programs =
  'chromium dnsmasq etcd firefox-esr go grpcurl haproxy helm ip kustomize named nginx openssl promtool redis-server shellcheck strace systemd-analyze weed';
const directories = (process.env.PATH ?? '').split(delimiter);
const found = programs.split(' ').filter((name) => directories.some((each) => existsSync(join(each, name))));
const { CHROMIUM, ETCD_BIN } = process.env;
console.log(process.version, process.platform, process.arch, process.getuid?.() === 0, CHROMIUM, ETCD_BIN, ...found);
