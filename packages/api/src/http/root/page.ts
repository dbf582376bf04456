import type { FastifyReply } from 'fastify';
import type { PageFiles } from '../../page/bundle.js';
import type { HttpServer } from '../context.js';

/**
 * The page loads nothing from other hosts and runs no script but its own. With trusted types, browsers that know them refuse
 * to turn any text into markup, so that a memory can never become a part of the page.
 */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

const types = { html: 'text/html', css: 'text/css', script: 'text/javascript' } as const;

/** What the page loads. The page itself is at `/`. */
export function pageRoutes(server: HttpServer): void {
  for (const [url, file] of [
    ['/page.css', 'css'],
    ['/page.js', 'script'],
  ] as const)
    server.get(url, { schema: { hide: true } }, (_request, reply) => sendPage(reply, file));
}

/** Answers with a file of the page. */
export async function sendPage(reply: FastifyReply, file: keyof PageFiles): Promise<string> {
  const { page } = await import('../../page/files.js');
  reply
    .type(`${types[file]}; charset=utf-8`)
    .headers({
      'content-security-policy': policy,
      'x-content-type-options': 'nosniff',
      'referrer-policy': 'no-referrer',
      'cross-origin-opener-policy': 'same-origin',
      // After an upgrade, the files must fit each other.
      'cache-control': 'no-cache',
    })
    .serializer(String);
  return page[file];
}
