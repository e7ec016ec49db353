import bleach


def readme(message):
    review = '<b onclick="steal()">Good tea</b><script>steal()</script> <a href="javascript:steal()">here</a>'
    return bleach.clean(review), bleach.linkify("Track it at https://example.com/7")
