/** Reads the remote of a repository, in a spelling that all its clones share. */
import { fileURLToPath } from 'node:url';

/** The URL of `origin` in the text of a Git configuration, or else that of its first remote. */
export function remoteIn(config: string): string | undefined {
  const urls = new Map<string, string>();
  let remote: string | undefined;
  for (const line of config.split(/\r?\n/).map((each) => each.trim())) {
    if (line.startsWith('[')) remote = /^\[remote\s+"(.*)"\]/i.exec(line)?.[1];
    const [, quoted, plain] = /^url\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^#;]+))/i.exec(line) ?? [];
    const url = (quoted ?? plain?.trim())?.replace(/\\(.)/g, '$1');
    if (remote !== undefined && url && !urls.has(remote)) urls.set(remote, url);
  }
  return urls.get('origin') ?? [...urls.values()][0];
}

/** The URL as Git's setting `insteadOf` rewrites it, or as it is where Git cannot be asked. Nothing is contacted. */
export async function expanded(url: string, gitDirectory: string, home: string): Promise<string> {
  const { execFile } = await import('node:child_process');
  const args = ['--git-dir', gitDirectory, 'ls-remote', '--get-url', '--', url];
  // Windows would look for the program in the working directory first.
  const options = { cwd: home, env: { ...process.env, HOME: home }, timeout: 2_000, windowsHide: true };
  return new Promise((resolve) => execFile('git', args, options, (error, out) => resolve(error ? url : out.trim())));
}

/** `hosted` is the same over SSH and HTTPS, and has no user, password, port or query. `path` is on this machine. */
export function addressOf(url: string): { readonly hosted: string } | { readonly path: string } {
  if (url.startsWith('file://')) return { path: pathOf(url) };
  const rest = /^[a-z][\w+.-]*:\/\/(.*)$/i.exec(url)?.[1];
  // As in Git, a colon before the first slash means SSH, unless it follows the letter of a drive.
  if (rest === undefined && (!/^[^/\\]+:/.test(url) || /^[a-z]:[\\/]/i.test(url))) return { path: url };
  const located = (rest ?? url).replace(/^[^/]*@/, '').replace(/\?.*/, '');
  const hosted = (rest === undefined ? located.replace(':', '/') : located.replace(/^([^/]*):\d*(?=\/)/, '$1'))
    .toLowerCase()
    .replace(/\/+/g, '/')
    .replace(/(\.git)?\/?$/, '')
    // Azure DevOps and Bitbucket Server have other paths for SSH, and some hosts another name.
    .replace(/^ssh\.dev\.azure\.com\/v3\//, 'dev.azure.com/')
    .replace(/\/_git\/|(?<=^[^/]+)\/scm\/(?=.+\/)/, '/')
    .replace(/^(ssh|altssh|www)\./, '');
  return { hosted };
}

function pathOf(url: string): string {
  try {
    return fileURLToPath(url);
  } catch {
    return url.slice('file://'.length);
  }
}
