// Bundlers and Node.js part only behind this file. Nitro copies the file that `exports` gives a bundler, and then runs Node.js.
export * from '#entry';
