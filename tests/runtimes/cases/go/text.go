// Templates, patterns and text formats.
package main

import (
	"encoding/xml"
	"mime"
	"regexp"
	"strings"
	"text/template"
)

func init() {
	register("text", Cases{
		"fillsTemplate":           fillsTemplate,
		"extractsOrderReferences": extractsOrderReferences,
		"readsXMLOrder":           readsXMLOrder,
		"decodesMailSubject":      decodesMailSubject,
	})
}

func fillsTemplate(Message) any {
	letter := must(template.New("letter").Parse(`Dear {{.Name | html}}:{{range .Prices}} {{printf "%.2f" .}}{{end}}`))

	var output strings.Builder
	check(letter.Execute(&output, map[string]any{"Name": "Smith & Sons", "Prices": []float64{19.9, 5.25}}))
	return output.String()
}

func extractsOrderReferences(Message) any {
	pattern := regexp.MustCompile(`(?i)\b(order|invoice)\s+#?(\d+)`)
	return pattern.FindAllStringSubmatch("Re: Order #1042 and INVOICE 77", -1)
}

func readsXMLOrder(Message) any {
	var order struct {
		ID    int      `xml:"id,attr"`
		Items []string `xml:"item"`
	}
	check(xml.Unmarshal([]byte(`<order id="1042"><item>Tea &amp; milk</item><item>Café</item></order>`), &order))
	return order
}

func decodesMailSubject(Message) any {
	var decoder mime.WordDecoder
	return must(decoder.DecodeHeader("=?ISO-8859-1?Q?Rechnung_f=FCr_M=E4rz?="))
}
