package human

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// The names are English, German, French, Spanish, Italian, Portuguese, Dutch and Russian. Chinese, Japanese and Korean
// have names only for weekdays.
var (
	monthNames = []string{
		"january jänner janvier enero gennaio janeiro januari января",
		"february février fevrier febrero febbraio fevereiro februari февраля",
		"march märz mrz mars marzo março maart mrt марта",
		"april avril abril aprile апреля",
		"may mai mayo maggio maio mei мая",
		"june juni juin junio giugno junho июня",
		"july juli juillet julio luglio julho июля",
		"august août aout agosto augustus августа",
		"september septembre septiembre settembre setembro сентября",
		"october oktober octobre octubre ottobre outubro октября",
		"november novembre noviembre novembro ноября",
		"december dezember décembre decembre diciembre dicembre dezembro декабря",
	}
	weekdayNames = []string{
		"sunday sonntag dimanche domingo domenica zondag воскресенье вс 星期日 周日 日曜日 일요일",
		"monday montag lundi lunes lunedì segunda maandag понедельник пн 星期一 周一 月曜日 월요일",
		"tuesday dienstag mardi martes martedì terça dinsdag вторник 星期二 周二 火曜日 화요일",
		"wednesday mittwoch mercredi miércoles mercoledì quarta woensdag среда 星期三 周三 水曜日 수요일",
		"thursday donnerstag jeudi jueves giovedì quinta donderdag четверг чт 星期四 周四 木曜日 목요일",
		"friday freitag vendredi viernes venerdì sexta vrijdag пятница пт 星期五 周五 金曜日 금요일",
		"saturday samstag samedi sábado sabato zaterdag суббота сб 星期六 周六 土曜日 토요일",
	}

	relativeDayWords = map[string]int{
		"yesterday": -1, "gestern": -1, "hier": -1, "ayer": -1, "昨天": -1, "昨日": -1,
		"today": 0, "heute": 0, "hoy": 0, "今天": 0, "今日": 0, "tomorrow": 1, "明天": 1, "明日": 1,
	}
	halfDayWords = map[string]int{"am": 0, "上午": 0, "午前": 0, "오전": 0, "pm": 12, "下午": 12, "午後": 12, "오후": 12}
	fillerWords  = []string{"t", "at", "on", "of", "um", "uhr", "à", "de", "às", "alle", "om", "г", "в"}
)

// monthOf returns the month whose name begins with word, or 0 if there is none or more than one.
func monthOf(word string) time.Month {
	if found := namesWithPrefix(monthNames, word); len(found) == 1 && utf8.RuneCountInString(word) >= 3 {
		return time.Month(found[0] + 1)
	}
	return 0
}

// weekdaysOf returns the weekdays whose name begins with word in some language.
func weekdaysOf(word string) []int {
	if len(word) < 2 {
		return nil
	}
	return namesWithPrefix(weekdayNames, word)
}

func namesWithPrefix(table []string, prefix string) (rows []int) {
	for i, names := range table {
		if slices.ContainsFunc(strings.Fields(names), func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			rows = append(rows, i)
		}
	}
	return rows
}
