// Temporary files, archives and file formats.
package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

func init() {
	register("files", Cases{
		"writesAndReadsCSV":   writesAndReadsCSV,
		"renamesFinishedFile": renamesFinishedFile,
		"compressesWithGzip":  compressesWithGzip,
		"packsZipArchive":     packsZipArchive,
		"keepsModesInRoot":    keepsModesInRoot,
	})
}

const orderReport = "order,amount\n1042,19.90\n1043,5.25\n"

// check is `must` for calls that return only an error.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func writesAndReadsCSV(Message) any {
	file := must(os.CreateTemp("", "customers-*.csv"))
	defer os.Remove(file.Name())
	defer file.Close()

	check(csv.NewWriter(file).WriteAll([][]string{{"name", "note"}, {"José", `says "hello", then leaves`}}))
	must(file.Seek(0, io.SeekStart))
	return must(csv.NewReader(file).ReadAll())
}

func renamesFinishedFile(Message) any {
	folder := must(os.MkdirTemp("", "reports"))
	defer os.RemoveAll(folder)

	unfinished := filepath.Join(folder, "report.part")
	check(os.WriteFile(unfinished, []byte(orderReport), 0o600))
	check(os.Rename(unfinished, filepath.Join(folder, "report.csv")))
	return must(fs.Glob(os.DirFS(folder), "report.*"))
}

func compressesWithGzip(Message) any {
	var buffer bytes.Buffer
	writer := gzip.NewWriter(&buffer)
	must(io.WriteString(writer, orderReport))
	check(writer.Close())

	reader := must(gzip.NewReader(&buffer))
	return string(must(io.ReadAll(reader)))
}

func packsZipArchive(Message) any {
	var buffer bytes.Buffer
	writer := zip.NewWriter(&buffer)
	must(io.WriteString(must(writer.Create("reports/märz.csv")), orderReport))
	check(writer.Close())

	archive := must(zip.NewReader(bytes.NewReader(buffer.Bytes()), int64(buffer.Len())))
	return string(must(fs.ReadFile(archive, "reports/märz.csv")))
}

func keepsModesInRoot(Message) any {
	folder := must(os.MkdirTemp("", "keys"))
	defer os.RemoveAll(folder)

	root := must(os.OpenRoot(folder))
	check(root.Mkdir("private", 0o700))
	check(root.WriteFile("private/key", nil, 0o600))
	check(root.Chmod("private/key", 0o400))
	return []string{must(root.Stat("private")).Mode().String(), must(root.Stat("private/key")).Mode().String()}
}
