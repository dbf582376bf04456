/**
 * The pages of a package as they are installed. In a clone they link to the rest of the repository, which an installed package
 * lacks. So an example of `docs/examples` is packed with the page, and any other such link becomes its path in words.
 */
import { posix } from 'node:path';

const codeOrLink = /```[^]*?```|!?\[([^\]\n]*)\]\(([^)\s]+)\)/g;
const isExternal = (link) => /^(?:[a-z]+:|#)/.test(link);

/**
 * @param {string} text a page at the top of a package
 * @param {string} folder of the package: `packages/swim`
 * @param {readonly string[]} files of its manifest
 * @returns {{ text: string, examples: string[] }} the page, and the paths from the root of what belongs in `examples/`
 */
export function packedPage(text, folder, files) {
  const examples = [];
  const packed = text.replaceAll(codeOrLink, (whole, words, link) => {
    if (link === undefined || isExternal(link)) return whole;
    const path = posix.join(folder, link.split('#')[0]);
    const [top] = posix.relative(folder, path).split('/');
    if (['README.md', 'LICENSE', ...files].includes(top) && !/\.(?:spec|laws)\.ts$/.test(path)) return whole;
    if (posix.dirname(path) === 'docs/examples') {
      examples.push(path);
      return `[${words}](examples/${posix.basename(path)})`;
    }
    return words.includes('@engram/') ? words : `${words} (\`${path}\` in Engram's repository)`;
  });
  return { text: packed, examples };
}

/**
 * A page as a registry shows it: it installs by name, and links to the repository.
 *
 * @param {string} text a page at the top of a package
 * @param {string} folder of the package
 * @param {string} tree the URL of the release's files
 */
export function publishedPage(text, folder, tree) {
  const scoped = (names) => names.replaceAll(/\S+/g, '@engram/$&');
  const globally = `npm install --global ${scoped(posix.basename(folder))}`;
  return text
    .replace(/^# Not on npm yet.*\nnpm run tarballs -- (.*)/m, (_, names) => `npm install ${scoped(names)}`)
    .replace(/<!-- from a clone -->[^]*?<!-- end -->/, ['```sh', globally, '```'].join('\n'))
    .replaceAll(codeOrLink, (whole, _, link) =>
      link === undefined || isExternal(link)
        ? whole
        : whole.replace(`](${link})`, `](${tree}/${posix.join(folder, link)})`),
    );
}

/** The links of a page at the top of a package that lead to none of its files. */
export function brokenLinks(text, contents) {
  return [...text.matchAll(codeOrLink)]
    .map(([, , link]) => link)
    .filter((link) => link !== undefined && !isExternal(link))
    .filter((link) => {
      const path = posix.join(link.split('#')[0], '.');
      return !contents.some((file) => file === path || file.startsWith(`${path}/`));
    });
}
