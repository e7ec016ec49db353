import sanitizeHtml from "sanitize-html";

export function readme() {
  const review =
    '<p onclick="steal()">Good <b>tea</b><script>steal()</script> <a href="javascript:steal()">here</a></p>';
  return [sanitizeHtml(review), sanitizeHtml(review, { allowedTags: ["b"] })];
}
