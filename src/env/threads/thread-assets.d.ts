/** Thread code that a bundler includes as a file: the import gives its path (`with { type: "file" }`). */
declare module "*.thread.js" {
  const path: string;
  // biome-ignore lint/style/noDefaultExport: the bundler's form
  export default path;
}
