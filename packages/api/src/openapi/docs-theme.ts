/** Makes `/docs` a part of the node's page. */
import type { FastifySwaggerUiOptions } from '@fastify/swagger-ui';

const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16">
  <rect width="16" height="16" rx="4" fill="#0b6b73"/>
  <path d="M4 5h8M4 8h5M4 11h7" stroke="#ffd45c" stroke-width="1.8" stroke-linecap="round"/>
</svg>`;

/** The plugin has no option for the markup of its page. */
const script = `
document.head.insertAdjacentHTML('beforeend', '<meta name="viewport" content="width=device-width, initial-scale=1">');
document.body.insertAdjacentHTML('afterbegin', \`
  <header class="engram">
    <b>Engram</b>
    <nav aria-label="Views"><a href="/">Memories</a><a href="/#cluster">Cluster</a></nav>
    <span>API</span>
  </header>\`);
`;

const style = `
body { background: #f4f6f7; }
.engram, .engram nav { display: flex; align-items: center; gap: 18px; }
.engram { max-width: 1120px; margin: auto; padding: 12px 20px 0; font: 16px / 44px system-ui, sans-serif; color: #152024; }
.engram b { font-size: 20px; letter-spacing: -0.02em; margin-right: 14px; }
.engram a { color: #566469; text-decoration: none; }
.engram a:hover { color: inherit; }
.engram span { margin-left: auto; font-weight: 600; box-shadow: 0 2px #0b6b73; line-height: 32px; }
.swagger-ui .wrapper { max-width: 1120px; }
.swagger-ui .info { margin: 24px 0; }
.swagger-ui .scheme-container { background: none; box-shadow: none; padding: 0; }
.swagger-ui .info .url, .swagger-ui .schemes-server-container { display: none !important; }
.swagger-ui .opblock-section .table-container, .swagger-ui .responses-inner { overflow-x: auto; }
@media (max-width: 720px) {
  .engram, .swagger-ui .wrapper { padding-inline: 14px; }
  .engram b { margin-right: 0; }
  .swagger-ui .opblock-tag { flex-wrap: wrap; }
  .swagger-ui .opblock .opblock-section-header { flex-wrap: wrap; gap: 8px; }
  .swagger-ui .parameters :is(tbody, tr, td) { display: block; width: 100%; }
  .swagger-ui .parameters thead { display: none; }
}
`;

export const docsTheme: NonNullable<FastifySwaggerUiOptions['theme']> = {
  title: 'API · Engram',
  favicon: [{ filename: 'icon.svg', rel: 'icon', type: 'image/svg+xml', sizes: 'any', content: icon }],
  css: [{ filename: 'engram.css', content: style }],
  js: [{ filename: 'engram.js', content: script }],
};

/** Swagger UI writes styles into its page. Nothing comes from another host. */
export const docsPolicy = [
  "default-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "base-uri 'none'",
  "object-src 'none'",
  "frame-ancestors 'self'",
].join('; ');
